package run

import (
	"fmt"
	"syscall"
)

// Exit is how a program has ended. The zero value is success.
type Exit struct {
	Code   int            // as shells report it, which is 128 plus the number of a signal
	Signal syscall.Signal // that ended the program, or 0
}

// KilledBy returns the Exit of a program that a signal has ended.
func KilledBy(sig syscall.Signal) Exit { return Exit{Code: 128 + int(sig), Signal: sig} }

// Error lets a command return an Exit, so that dsvctl cleans up and then ends in the same way.
func (e Exit) Error() string { return fmt.Sprintf("exit code %d", e.Code) }
