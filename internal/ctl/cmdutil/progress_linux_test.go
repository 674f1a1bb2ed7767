package cmdutil

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// storeSlowly counts four pieces of work of a duration each, with a warning after the second.
func storeSlowly(t *testing.T, stderr io.Writer, each time.Duration) {
	synctest.Test(t, func(*testing.T) {
		a := &App{Stderr: stderr, meter: new(output.Meter), Getenv: func(string) string { return "" }}
		count := output.NoteFunc(a.Note).Counter("stored", 400)
		for i := range 4 {
			time.Sleep(each)
			count(100)
			if i == 1 {
				a.Note("warning")
			}
		}
	})
}

func TestProgressIsABarAtATerminal(t *testing.T) {
	control, tty := pty.Open(t)
	storeSlowly(t, tty, time.Second)
	fmt.Fprint(tty, "$")
	for _, text := range []string{"25% |█", "stored 100 of 400, 3s left", "  \rwarning\r\n", "75% |█", "1s left", "  \r$"} {
		pty.ReadUntil(t, control, text)
	}
}

func TestProgressOfPolledWorkFollowsAGrowingTotal(t *testing.T) {
	control, tty := pty.Open(t)
	synctest.Test(t, func(*testing.T) {
		a := &App{Stderr: tty, meter: new(output.Meter), Getenv: func(string) string { return "" }}
		lacking := output.NoteFunc(a.Note).Countdown("repaired")
		for _, left := range []int{0, 0, 400, 300, 400, 0, 10, 5, 0} {
			lacking(left)
			time.Sleep(time.Second)
		}
	})
	fmt.Fprint(tty, "$")
	for _, text := range []string{"repaired 100 of 400, 3s left", "100 of 500, 8s left", "5 of 10, 1s left", "  \r$"} {
		pty.ReadUntil(t, control, text)
	}
}

func TestProgressIsPlainLinesElsewhere(t *testing.T) {
	for each, want := range map[time.Duration]string{
		time.Second:            "stored 200 of 400\nwarning\nstored 400 of 400\n",
		400 * time.Millisecond: "warning\n",
	} {
		var printed strings.Builder
		storeSlowly(t, &printed, each)
		if printed.String() != want {
			t.Errorf("with %v for each piece, it says %q", each, &printed)
		}
	}
}
