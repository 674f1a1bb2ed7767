package sim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

// before is called by package os ahead of each call that changes a file or needs a descriptor.
// It returns the error that the call shall have.
func before(call string, flagOrFD int, paths ...string) error {
	m, _ := (*exact.Here()).(*machine)
	if m == nil || m.off {
		return nil
	}
	path := resolve(flagOrFD, paths)
	if !strings.HasPrefix(path+"/", m.dir+"/") {
		return nil
	}
	m.mayFreeze(false)
	if call == "sync" {
		m.takeTime()
	}
	*exact.Here() = nil // the calls below are not the machine's
	defer func() { *exact.Here() = m }()
	old, err := os.Stat(path)
	makes := err != nil && (call == "mkdir" || call == "open" && flagOrFD&os.O_CREATE != 0)
	switch {
	case m.off, filepath.Base(path) == "DISCARD": // without that file Badger ends the process, and here it has all nodes
	case (m.refuses(syscall.EMFILE) && call == "open" || m.refuses(syscall.ENOSPC) && (makes || call == "write")) && rand.N(m.oneIn) == 0:
		m.refused = m.refusal
		return m.refusal
	case m.fails && call == "sync":
		return syscall.EIO
	case makes:
		m.changes = append(m.changes, change{path, func() error { return os.RemoveAll(path) }})
	case err != nil:
	case call == "open" && flagOrFD&os.O_TRUNC != 0:
		m.sizes[path] = 0
	case call == "write":
		m.write(path, flagOrFD, old.Size())
	case call == "sync":
		m.durable(path)
	case call == "remove":
		m.changes = append(m.changes, change{path, keep(path)})
		delete(m.sizes, path)
	case call == "rename":
		m.rename(path, resolve(0, paths[1:]))
	}
	return nil
}

// resolve returns the path of the file that a call is about: the first of paths, or else that of a descriptor.
// A store names its directory by a descriptor.
func resolve(fd int, paths []string) string {
	path, rest := fmt.Sprint("/proc/self/fd/", fd), ""
	if len(paths) > 0 {
		number, pinned := strings.CutPrefix(paths[0], "/proc/self/fd/")
		if !pinned {
			return paths[0]
		}
		number, rest, _ = strings.Cut(number, "/")
		path = "/proc/self/fd/" + number
	}
	path, _ = os.Readlink(path) // "" is in no data directory
	return filepath.Join(path, rest)
}

// committed is called after each commit of a store.
func committed() {
	if m, _ := (*exact.Here()).(*machine); m != nil && !m.off && m.atCommit && m.freezeIn > 0 {
		m.mayFreeze(true)
	}
}

// mayFreeze stops the disk at the call that freezeIn has chosen, for long enough that its power can be cut there.
func (m *machine) mayFreeze(commit bool) {
	if commit == m.atCommit {
		if m.freezeIn--; m.freezeIn == 0 {
			m.frozen = time.Now()
		}
	}
	for m.isFrozen() && !m.off {
		time.Sleep(10 * time.Millisecond)
	}
}

// write notes where the bytes begin that are not synced.
func (f *files) write(path string, fd int, size int64) {
	flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if flags&unix.O_APPEND == 0 {
		size, _ = unix.Seek(fd, 0, io.SeekCurrent)
	}
	if _, known := f.sizes[path]; !known && flags&unix.O_DSYNC == 0 {
		f.sizes[path] = size
	}
}

// durable notes a sync. As on ext4 and XFS, that of a new file also keeps its name and those of its directories.
func (f *files) durable(path string) {
	delete(f.sizes, path)
	f.changes = slices.DeleteFunc(f.changes, func(c change) bool {
		return filepath.Dir(c.path) == path || strings.HasPrefix(path+"/", c.path+"/")
	})
}

func (f *files) rename(from, to string) {
	back := keep(to)
	f.changes = append(f.changes, change{to, func() error {
		if err := os.Rename(to, from); err != nil {
			return err
		}
		return back()
	}})
	delete(f.sizes, to)
	if size, known := f.sizes[from]; known {
		f.sizes[to] = size
		delete(f.sizes, from)
	}
}

// keep returns a function that makes a file again as it is now.
func keep(path string) func() error {
	b, err := os.ReadFile(path)
	if err != nil {
		return func() error { return nil }
	}
	return func() error { return os.WriteFile(path, b, 0o600) }
}

// takeTime is the wait for a sync.
func (m *machine) takeTime() {
	if m.slowest > 0 {
		time.Sleep(rand.N(m.slowest))
	}
	for (m.hangs || m.isFrozen()) && !m.off {
		time.Sleep(100 * time.Millisecond)
	}
}
