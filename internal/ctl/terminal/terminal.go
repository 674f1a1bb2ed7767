// Package terminal detects whether a stream is a terminal, and reads secrets from one without showing them.
// It also tells the user that a command takes long, and lets Ctrl-C end a wait for input.
package terminal

import (
	"io"
	"os"
	"strconv"

	"golang.org/x/term"
)

const standardWidth = 80

// Is reports whether f is a terminal.
func Is(f any) bool {
	t, ok := f.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(t.Fd()))
}

// Interactive reports whether a user has typed this very command. A script that was started by hand has the same
// terminal, so a question that no script is to get must depend on this, and not on [Is].
func Interactive(stdin, stdout any) bool { return Is(stdin) && Is(stdout) && leadsProcessGroup() }

// Width returns the columns of the terminal, or of COLUMNS. It is 0 for a pipe or a file, in which a row
// stays one line for grep and awk.
func Width(out io.Writer, getenv func(string) string) int {
	f, ok := out.(*os.File)
	if !ok {
		return 0
	}
	if n, err := strconv.Atoi(getenv("COLUMNS")); err == nil && n > 0 {
		return n
	}
	n, _, err := term.GetSize(int(f.Fd()))
	if err == nil && n == 0 {
		return standardWidth
	}
	return max(n, 0)
}
