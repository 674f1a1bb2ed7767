//go:build unix

package textfile

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestLimit(t *testing.T) {
	sparse := filepath.Join(t.TempDir(), "sparse")
	if err := errors.Join(os.WriteFile(sparse, nil, 0o600), os.Truncate(sparse, 1<<30)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{sparse, "/dev/zero"} {
		if _, err := Read(name); err == nil || err.Error() != name+" is larger than 4 MiB" {
			t.Errorf("%s gives %v", name, err)
		}
	}
}

func newPipe(t *testing.T) string {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	return pipe
}

func TestPipeIsReadUpToTheLimit(t *testing.T) {
	pipe := newPipe(t)
	want := strings.Repeat("0123456789", 500)
	written := make(chan error)
	go func() { written <- os.WriteFile(pipe, []byte(want), 0) }()
	got, err := ReadBytes(pipe, int64(len(want)))
	if err := errors.Join(err, <-written); err != nil || string(got) != want {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

func TestInterruptEndsTheWaitForAPipe(t *testing.T) {
	defer func(was context.Context, end context.CancelFunc) { running, interrupt = was, end }(running, interrupt)
	running, interrupt = context.WithCancel(context.Background())
	pipe := newPipe(t)
	ended := make(chan error)
	go func() {
		_, err := Read(pipe)
		ended <- err
	}()
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	Interrupt()
	if err := <-ended; !errors.Is(err, ErrInterrupted) {
		t.Errorf("a read gives %v", err)
	}
	if _, err := Open(newPipe(t)); !errors.Is(err, ErrInterrupted) {
		t.Errorf("an open gives %v", err)
	}
}
