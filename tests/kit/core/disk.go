package core

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/store"
)

// Disk is a node's store on a disk that a test fills up.
type Disk struct {
	store.Store
	Low  atomic.Bool // below the floor: no new work, but the log is applied
	Full atomic.Bool // no byte is free: nothing is written

	Spare atomic.Int64 // the bytes that are otherwise free above the floor; 0 is plenty, and less deepens Low
}

// FillableDisk restarts the node on a Disk.
func (n *Node) FillableDisk() *Disk {
	n.c.T.Helper()
	n.Stop()
	d := &Disk{Store: n.Store}
	n.Store = d
	n.Start()
	n.Ready()
	return d
}

// DiskFloor is the floor of every node's disk.
const DiskFloor = 512 << 20

func (n *Node) space() (free, floor int64) {
	d, ok := n.Store.(*Disk)
	switch {
	case !ok:
		return -1, 0
	case d.Full.Load():
		return 0, DiskFloor
	case d.Low.Load():
		return DiskFloor - 1 + min(d.Spare.Load(), 0), DiskFloor
	}
	return DiskFloor + cmp.Or(d.Spare.Load(), 10*DiskFloor), DiskFloor
}

// Begin implements store.Store.
func (d *Disk) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	tx, err := d.Store.Begin(ctx, mode)
	return diskTxn{tx, d, mode}, err
}

type diskTxn struct {
	store.Txn
	d    *Disk
	mode store.Mode
}

func (t diskTxn) Commit() error       { return t.commit(t.Txn.Commit) }
func (t diskTxn) CommitNoSync() error { return t.commit(t.Txn.CommitNoSync) }

func (t diskTxn) commit(f func() error) error {
	if t.d.Full.Load() && t.mode != store.ReadOnly || t.d.Low.Load() && t.mode == store.ReadWrite {
		return errors.Join(store.ErrDiskFull, t.Txn.Abort())
	}
	return f()
}
