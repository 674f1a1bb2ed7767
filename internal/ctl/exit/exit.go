// Package exit has the exit codes of dsvctl. Scripts rely on them, so no number may change.
package exit

import (
	"fmt"

	"github.com/dsvault/dsv"
)

// The exit codes of all commands.
const (
	OK          = 0
	Usage       = 1 // a mistake on the command line, or a local error
	Server      = 2 // an error of a node or of the network
	NotFound    = 3
	Denied      = 4
	Conflict    = 5
	Degraded    = 6
	Unavailable = 7
	KeyAtRisk   = 8
	Interrupted = 130 // Ctrl-C, as shells report it
)

// Error ends a command with an exit code, and without a message.
type Error int

func (e Error) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// OfKind has the exit code for each kind of error. All other kinds get Server.
var OfKind = map[dsv.Kind]int{
	dsv.KindInvalid: Usage, dsv.KindTooLarge: Usage, dsv.KindUnsupportedMedia: Usage,
	dsv.KindUnauthenticated: Denied, dsv.KindDenied: Denied,
	dsv.KindNotFound: NotFound, dsv.KindGone: NotFound,
	dsv.KindConflict: Conflict, dsv.KindPrecondition: Conflict, dsv.KindUnprocessable: Conflict,
	dsv.KindUnavailable: Unavailable,
}

// Exit codes of `run` where the program did not start, as shells have them.
const (
	NotRun        = 126
	NoSuchProgram = 127
)
