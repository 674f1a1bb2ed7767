package terminal

import "golang.org/x/sys/unix"

// These are the ioctl requests that read a terminal's state, set it, and set it after dropping unread input.
const (
	ttyGet      = unix.TIOCGETA
	ttySet      = unix.TIOCSETA
	ttySetFlush = unix.TIOCSETAF
)
