package secretio

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// A terminal drops the end of a long line without a word.
func TestLongLineFromATerminal(t *testing.T) {
	control, tty := pty.Open(t)
	go control.WriteString(strings.Repeat("x", 5000) + "\n\x04")
	printed := new(strings.Builder)
	a := &cmdutil.App{Stdin: tty, Stderr: printed}
	if v, err := new(InputOptions).Value(t.Context(), a, "-", "K"); err == nil || !strings.Contains(err.Error(), "cuts off a line") {
		t.Errorf("%d bytes: %v", v.Len(), err)
	}
	if !strings.Contains(printed.String(), "shows what is typed") {
		t.Errorf("nobody is told that the value can be seen: %q", printed)
	}
}
