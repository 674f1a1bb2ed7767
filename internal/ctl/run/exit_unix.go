//go:build unix

package run

import (
	"fmt"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// Raise ends this process by the signal that ended the program. An exit code would not do, since a shell stops its
// script after Ctrl-C only if the command died by it. Raise returns if there is no signal, or if this process cannot
// die by it, as process 1 cannot.
func (e Exit) Raise() {
	if e.Signal == 0 || isInit() {
		return
	}
	switch e.Signal {
	case unix.SIGHUP, unix.SIGINT, unix.SIGTERM, unix.SIGKILL:
		signal.Reset(e.Signal)
		if !signal.Ignored(e.Signal) && unix.Kill(unix.Getpid(), e.Signal) == nil {
			time.Sleep(time.Second) // Another thread may be the one that takes the signal.
		}
	default:
		// Go's runtime ignores the other signals, or answers them with a stack dump. A shell in this process has neither
		// those handlers nor any secret that a core file could show.
		script := fmt.Sprintf("ulimit -c 0; kill -%d $$; exit %d", e.Signal, e.Code)
		_ = unix.Exec("/bin/sh", []string{"sh", "-c", script}, nil)
	}
}
