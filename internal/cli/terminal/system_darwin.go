package terminal

import "golang.org/x/sys/unix"

// The requests that read a terminal's state, set it, and set it after dropping
// what was typed and not read.
const (
	ttyGet      = unix.TIOCGETA
	ttySet      = unix.TIOCSETA
	ttySetFlush = unix.TIOCSETAF
)
