package terminal

import (
	"testing"
	"time"

	"golang.org/x/term"

	"github.com/dsvault/dsv/tests/kit/pty"
)

// The rest of a paste may come late, and must not reach the shell.
func TestSlowPaste(t *testing.T) {
	control, tty := pty.Open(t)
	if _, err := term.MakeRaw(int(tty.Fd())); err != nil {
		t.Fatal(err)
	}
	if _, err := control.WriteString("one\rtwo"); err != nil {
		t.Fatal(err)
	}
	if _, err := readLine(tty, ""); err != nil {
		t.Fatal(err)
	}
	if begin := time.Now(); !drainInput(tty) || time.Since(begin) < 900*time.Millisecond {
		t.Error("it does not wait for the rest")
	}
}
