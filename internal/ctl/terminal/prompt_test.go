package terminal

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

// A paste that the terminal marks is read to its end, with no clock: nothing of it is left for the shell.
func TestMarkedPaste(t *testing.T) {
	for keys, want := range map[string]string{
		"(hunter2)\r": "hunter2", "(hunter2\r\n)": "hunter2", "a(b)(c)d\r": "abcd", "(one\rtwo\rthree)": "", "(one\r\rtwo\r)": "", "ab\x1b\r": "",
	} {
		in := strings.NewReader(strings.NewReplacer("(", pasteBegins, ")", pasteEnds).Replace(keys))
		if got, err := readLine(in, "@FILE"); string(got.Reveal()) != want || (err != nil) != (want == "") || in.Len() > 0 {
			t.Errorf("%q: %q, %v, %d bytes are left", keys, got.Reveal(), err, in.Len())
		}
	}
}

// TestReadLine: an answer that nobody can see is what was left on the line.
func TestReadLine(t *testing.T) {
	for keys, want := range map[string]string{
		"hunter2\rx": "hunter2", "hunter2\n": "hunter2", "a\tb\r": "a\tb", "\x04": "",
		"wrong\x17right\r": "right", "two words \x17\r": "two ",
		"\x7fxé\x7f\x7f\by\r": "y", "old\x15new\r": "new", "\r": "",
	} {
		if got, err := readLine(strings.NewReader(keys), "@FILE"); string(got.Reveal()) != want || err != nil {
			t.Errorf("%q: %q, %v; want %q", keys, got.Reveal(), err, want)
		}
	}
	// The terminal went away, Ctrl-D behind text, an arrow key: half a secret is none.
	for _, keys := range []string{"hunter2", "ab\x04\r", "ab\x1b[D\r"} {
		if got, err := readLine(strings.NewReader(keys), "@FILE"); dsv.KindOf(err) != dsv.KindInvalid || got.Len() > 0 {
			t.Errorf("%q: %q, %v", keys, got.Reveal(), err)
		}
	}
	for _, keys := range []string{"ab\x03", "ab\x1a", "ab\x1c"} {
		if _, err := readLine(strings.NewReader(keys), "@FILE"); err != ErrInterrupted {
			t.Errorf("%q: %v", keys, err)
		}
	}
	if _, err := readLine(strings.NewReader(strings.Repeat("x", maxLineLength+1)+"\r"), "@FILE"); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("an answer that was cut off: %v", err)
	}
}
