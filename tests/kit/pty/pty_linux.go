// Package pty gives tests a pseudo-terminal.
package pty

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

// Open makes a pseudo-terminal: what a test types at control, the
// command reads from tty, and the other way round.
func Open(t *testing.T) (control, tty *os.File) {
	t.Helper()
	control, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		need.Missing(t, "a pseudo-terminal: %v", err)
	}
	t.Cleanup(func() { _ = control.Close() })
	var number int
	raw, err := control.SyscallConn() // Fd() would make reads ignore their deadline
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		if err := unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0); err != nil {
			t.Error(err)
		}
		if number, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tty.Close() })
	return control, tty
}

// ReadUntil reads from control up to the end of text. It fails the test if that text does not come.
func ReadUntil(t *testing.T, control *os.File, text string) {
	t.Helper()
	if err := control.SetReadDeadline(time.Now().Add(long.Timeout)); err != nil {
		t.Fatal(err)
	}
	var seen []byte
	for b := make([]byte, 1); !bytes.Contains(seen, []byte(text)); seen = append(seen, b[0]) {
		if _, err := control.Read(b); err != nil {
			t.Fatalf("%q did not come, only %q: %v", text, seen, err)
		}
	}
}
