package doctor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// slowSync is the time of a sync from which on writes are noticeably slow.
const slowSync = 50 * time.Millisecond

func (n *node) checkDisk(context.Context) []Result {
	dir := nearestFolder(n.cfg.Node.DataDir)
	free, err := disk.Free(dir)
	if err != nil {
		return []Result{Disk.fail("%v", err)}
	}
	results := []Result{n.evaluateSpace(dir, free)}
	if inMemory(dir) {
		results = append(results, Disk.warn("%s is in memory, so a reboot empties it", dir).advise("Mount a disk there."))
	}
	took, err := measureSync(dir)
	switch {
	case err != nil:
		return append(results, Disk.fail("%s takes no writes: %v", dir, err).advise("Check its mount, its mode and the kernel's log."))
	case took >= slowSync:
		return append(results, Disk.warn("a sync takes %s, and each write waits for one", took).advise("Use a faster or less busy disk."))
	}
	return append(results, Disk.ok("a sync takes %s", took))
}

func (n *node) evaluateSpace(dir string, free int64) Result {
	floor := int64(n.cfg.Limits.FreeFloorBytes)
	auditGrowth := max(int64(n.cfg.Audit.MaxBytes)-disk.Used(n.dataFile("audit")), 0)
	switch {
	case free < floor:
		return Disk.fail("%s has %d MiB free, and below %d MiB the node takes no writes", dir, free>>20, floor>>20).as(health.DiskLow)
	case free < floor+auditGrowth:
		return Disk.warn("%s has %d MiB free, and the audit log may take %d MiB more", dir, free>>20, auditGrowth>>20).as(health.DiskLow)
	}
	return Disk.ok("%s has %d MiB free", dir, free>>20)
}

// nearestFolder returns an absolute path if it exists, and else the folder in which the node will create it.
func nearestFolder(path string) string {
	for {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return path
		}
		path = filepath.Dir(path)
	}
}

// measureSync returns the median time of a small durable write, to a file without a name.
func measureSync(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, ".doctor-")
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return 0, err
	}
	block := make([]byte, 4096)
	times := make([]time.Duration, 5)
	for i := range times {
		began := time.Now()
		if _, err := f.Write(block); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2].Round(10 * time.Microsecond), nil
}
