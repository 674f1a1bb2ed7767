package outfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/tests/kit/pty"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fileOfMode(t *testing.T, mode os.FileMode) *os.File {
	f, err := os.CreateTemp(t.TempDir(), "")
	noError(t, err)
	t.Cleanup(func() { f.Close() })
	noError(t, f.Chmod(mode))
	return f
}

func pipeOfMode(t *testing.T, mode os.FileMode) string {
	name := filepath.Join(t.TempDir(), "pipe")
	noError(t, syscall.Mkfifo(name, 0o600))
	noError(t, os.Chmod(name, mode))
	return name
}

func TestDirectRefuses(t *testing.T) {
	_, tty := pty.Open(t)
	link := filepath.Join(t.TempDir(), "link")
	noError(t, os.Symlink(link+".target", link))
	for _, c := range []struct {
		name   string
		stdout io.Writer
		want   string
	}{
		{"", tty, "terminal"},
		{"-", fileOfMode(t, 0o640), "read by others"},
		{tty.Name(), nil, "not a pipe"},
		{fileOfMode(t, 0o600).Name(), nil, "exists"},
		{link, nil, "exists"},
		{pipeOfMode(t, 0o644), nil, "read by others"},
		{filepath.Join(t.TempDir(), "no", "folder"), nil, "cannot be written"},
	} {
		if _, err := OpenDirect(t.Context(), c.name, c.stdout); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestDirectWrites(t *testing.T) {
	write := func(name string, stdout io.Writer) {
		d, err := OpenDirect(t.Context(), name, stdout)
		noError(t, err)
		defer d.Discard()
		noError(t, d.Commit(t.Context(), []byte("value")))
	}
	has := func(got []byte, err error) {
		t.Helper()
		if string(got) != "value" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
	}

	private := fileOfMode(t, 0o600)
	write("", private)
	has(os.ReadFile(private.Name()))

	r, w, err := os.Pipe()
	noError(t, err)
	defer r.Close()
	write(fmt.Sprint("/dev/fd/", w.Fd()), nil)
	w.Close()
	has(io.ReadAll(r))

	named := pipeOfMode(t, 0o600)
	reader, err := os.OpenFile(named, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	noError(t, err)
	defer reader.Close()
	write(named, nil)
	has(io.ReadAll(reader))

	dir := t.TempDir()
	dropped, err := OpenDirect(t.Context(), dir+"/dropped", nil)
	noError(t, err)
	dropped.Discard()
	write(dir+"/new", nil)
	has(os.ReadFile(dir + "/new"))
	entries, err := os.ReadDir(dir)
	noError(t, err)
	if info, err := entries[0].Info(); len(entries) != 1 || err != nil || info.Mode() != 0o600 {
		t.Errorf("the folder has %v: %v, %v", entries, info, err)
	}
}
