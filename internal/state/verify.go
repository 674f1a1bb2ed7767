package state

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// ErrDamaged means that the store has lost some metadata, after a crash or on a bad disk.
// The node then needs a new directory, which it fills from the log and the other nodes.
var ErrDamaged = errors.New("replica: the metadata on disk are damaged")

// Verify reads all of a store with so many partitions. It returns store.ErrCorrupt if a table is damaged. It returns
// ErrDamaged if rows do not match their digest, as after a damaged write-ahead log or MANIFEST.
func Verify(tx store.Txn, partitions int) error {
	err := tx.Verify()
	if err == nil && !Absent(tx, control.DigestKey) { // it comes with the first CONFIG
		err = VerifySettings(tx)
	}
	for p := 0; p < partitions && err == nil; p++ {
		err = VerifyPartition(tx, dsv.Partition(p))
	}
	return err
}

func VerifySettings(tx store.Txn) error {
	noted, err := store.Value(tx, control.DigestKey)
	if found, bad := control.ComputeDigest(tx); err == nil && (bad != nil || !bytes.Equal(found[:], noted)) {
		return fmt.Errorf("%w: the settings do not match their digest", ErrDamaged)
	}
	return err
}

func VerifyPartition(tx store.Txn, p dsv.Partition) error {
	h, err := meta.ReadHead(tx, p)
	if err != nil {
		return fmt.Errorf("%w: partition %d: %w", ErrDamaged, p, err)
	}
	if h.Offset < 0 {
		n, err := tx.Count(meta.Prefix(p))
		if err == nil && n > 0 {
			err = fmt.Errorf("%w: partition %d has %d rows but no position", ErrDamaged, p, n)
		}
		return err
	}
	d, err := meta.DigestOf(tx, p)
	if err == nil && d != h.Digest {
		err = fmt.Errorf("%w: partition %d: the rows do not match their digest at offset %d", ErrDamaged, p, h.Offset)
	}
	return err
}
