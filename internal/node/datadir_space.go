package node

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
)

// space returns the free space and the floor, in bytes. free is -1 if it cannot be read, or if the store is not on
// this disk, which then has no floor.
func (d *dataDir) space() (free, floor int64) {
	if d.localStore() == "" {
		return -1, 0
	}
	free, err := disk.Free(d.path)
	if err != nil {
		free = -1
	}
	return free, d.floor
}

// hasRoom reports whether there is room for new writes. Unknown free space counts as enough.
func (d *dataDir) hasRoom() bool {
	free, floor := d.space()
	return free < 0 || free >= floor
}

// isFull reports whether there is too little room even to apply the log.
func (d *dataDir) isFull() bool {
	free, floor := d.space()
	return free >= 0 && free < floor/2
}

// diskFullRetryInterval is the wait between two attempts while the disk is full.
const diskFullRetryInterval = 10 * time.Second

// retryWhileFull calls write, and retries while it fails because the disk is full. Use it only during the start, since
// it seals the node while it waits. If checkSameDisk fails, write is not called.
func (d *dataDir) retryWhileFull(ctx context.Context, write func() error) error {
	for {
		err := d.checkSameDisk()
		if err == nil {
			err = write()
		}
		if !isDiskFull(err) {
			return err
		}
		d.logger.Error("the disk is full; the node starts once there is room", "err", err)
		d.seal.setCause(health.DiskFull.Newf("the disk is full: %w", err))
		if !sleep.For(ctx, diskFullRetryInterval) {
			return ctx.Err()
		}
	}
}

// isDiskFull reports whether free space would fix err. That is not so once the store has failed.
func isDiskFull(err error) bool {
	if errors.Is(err, store.ErrFailed) {
		return false
	}
	return errors.Is(err, store.ErrDiskFull) || errors.Is(err, syscall.ENOSPC)
}
