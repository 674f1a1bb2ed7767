// Package disk has what every directory with data needs: a lock, durable file names, private files, and the free space.
// It hides how Unix and Windows differ in these.
package disk

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// ErrInUse says that somebody else has the lock.
var ErrInUse = errors.New("it is in use by another process")

// AwaitLock is like Lock, but waits for another process to unlock until ctx is done.
func AwaitLock(ctx context.Context, path string) (unlock func() error, err error) {
	for {
		unlock, err = Lock(path)
		if !errors.Is(err, ErrInUse) || !sleep.For(ctx, 20*time.Millisecond) {
			return unlock, err
		}
	}
}

// Lock makes a file and locks it until unlock is called or the process ends.
func Lock(path string) (unlock func() error, err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		_ = f.Close()
		if errors.Is(err, errLocked) {
			return nil, ErrInUse
		}
		return nil, err
	}
	return func() error {
		// Closing is not enough, since a child that is just being forked has the file open too.
		return errors.Join(unlockFile(f), f.Close())
	}, nil
}

// Used returns how many bytes the files directly in a directory take on the disk. It leaves out those
// that it cannot look at.
func Used(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			bytes += Allocated(info)
		}
	}
	return bytes
}

// Abs is like filepath.Abs, but uses the real working directory: $PWD may lead through a symbolic link, after which ..
// means another directory. Without a working directory it returns path.
func Abs(path string) string {
	if runtime.GOOS == "windows" { // It resolves .. by the text alone, and has a working directory for each drive.
		abs, _ := filepath.Abs(path)
		return cmp.Or(abs, path)
	}
	if here, err := syscall.Getwd(); err == nil && !filepath.IsAbs(path) {
		return filepath.Join(here, path)
	}
	return path
}
