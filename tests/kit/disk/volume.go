package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Volume is a small disk: an ext4 in a file, on a loop device.
type Volume struct {
	Image, At string
	mounted   bool
}

// command runs a program of the system. Its error has what the program said.
func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// Make makes the disk and mounts it. The file takes the space that is used.
func (k *Volume) Make(size int64) error {
	if err := errors.Join(os.MkdirAll(k.At, 0o700), os.WriteFile(k.Image, nil, 0o600), os.Truncate(k.Image, size)); err != nil {
		return err
	}
	if err := command("mkfs.ext4", "-q", "-F", "-m", "0", k.Image); err != nil {
		return err
	}
	return k.Mount()
}

// Mount tells the kernel to write, for minutes, only what processes sync.
func (k *Volume) Mount() error {
	if err := command("mount", "-o", "loop,commit=300", k.Image, k.At); err != nil {
		return fmt.Errorf("this needs a disk that it can cut off or fill: run it as root, where /dev/loop-control and free /dev/loop* devices are: %w", err)
	}
	k.mounted = true
	return nil
}

// Unmount does nothing to a disk that is not mounted.
func (k *Volume) Unmount() error {
	if !k.mounted {
		return nil
	}
	k.mounted = false
	return command("umount", k.At)
}

// CutPower mounts the disk again with only what has reached it so far. No process may use it.
func (k *Volume) CutPower() error {
	cut := k.Image + ".cut"
	if err := errors.Join(command("cp", "--sparse=always", k.Image, cut), k.Unmount()); err != nil {
		return err
	}
	return errors.Join(os.Rename(cut, k.Image), k.Mount())
}

// Freeze makes every write wait until Thaw.
func (k *Volume) Freeze() error {
	if !k.mounted { // it would freeze the disk that the folder lies on
		return errors.New("the disk is not mounted")
	}
	return command("fsfreeze", "--freeze", k.At)
}

// Thaw undoes Freeze.
func (k *Volume) Thaw() error { return command("fsfreeze", "--unfreeze", k.At) }

// Abort makes the file system refuse writes until it is mounted again, as after an error of its disk.
func (k *Volume) Abort() error {
	if !k.mounted {
		return errors.New("the disk is not mounted")
	}
	return command("mount", "-o", "remount,abort", k.At)
}

// Free gives back what Fill took, so that no power cut brings it back.
func (k *Volume) Free() error {
	return errors.Join(os.Remove(k.filler()), command("sync", "--file-system", k.At))
}

func (k *Volume) filler() string { return filepath.Join(k.At, "something-else") }

// openFiller returns the file that takes the space, and its size so far.
func (k *Volume) openFiller() (*os.File, int64, error) {
	f, err := os.OpenFile(k.filler(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, 0, err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// Leave takes all but so many of the bytes that are free.
func (k *Volume) Leave(free int64) error {
	f, end, err := k.openFiller()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	var stat syscall.Statfs_t
	if err := syscall.Statfs(k.At, &stat); err != nil {
		return err
	}
	return syscall.Fallocate(int(f.Fd()), 0, end, int64(stat.Bavail)*int64(stat.Bsize)-free)
}

// Fill takes every byte that is free, 640 MB in a second, as a large copy does.
func (k *Volume) Fill(ctx context.Context) error {
	f, end, err := k.openFiller()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	step := int64(32 << 20)
	for step > 0 {
		err := syscall.Fallocate(int(f.Fd()), 0, end, step)
		switch {
		case errors.Is(err, syscall.ENOSPC):
			step /= 2
			continue
		case err != nil:
			return err
		}
		end += step
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
	return nil
}
