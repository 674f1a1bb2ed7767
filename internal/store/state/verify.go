package state

import (
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// ErrDamaged means that the store has lost some metadata, after a crash or on a bad disk. The node then needs a new
// data directory, which it fills from the log and from the other nodes.
var ErrDamaged = errors.New("replica: the metadata on disk are damaged")

// Verify reads all of a store that has the given number of partitions. It returns store.ErrCorrupt if a table is
// damaged, and ErrDamaged if rows do not match their digest, as after a damaged write-ahead log or MANIFEST.
func Verify(tx store.Txn, partitions int) error {
	if err := tx.Verify(); err != nil {
		return err
	}
	if !control.Unconfigured(tx) {
		if err := VerifySettings(tx); err != nil {
			return err
		}
	}
	for p := range partitions {
		if err := VerifyPartition(tx, dsv.Partition(p)); err != nil {
			return err
		}
	}
	return nil
}

// VerifySettings returns ErrDamaged unless the store has settings that match their digest.
func VerifySettings(tx store.Txn) error {
	err := control.VerifyDigest(tx)
	if errors.Is(err, control.ErrDigest) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// VerifyPartition returns ErrDamaged unless the rows of a partition match the digest in its head.
func VerifyPartition(tx store.Txn, p dsv.Partition) error {
	head, err := meta.ReadHead(tx, p)
	if errors.Is(err, store.ErrUnreachable) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: partition %d: %w", ErrDamaged, p, err)
	}
	if head.Offset < 0 {
		n, err := tx.Count(meta.Prefix(p))
		if err == nil && n > 0 {
			return fmt.Errorf("%w: partition %d has %d rows but no position", ErrDamaged, p, n)
		}
		return err
	}
	digest, err := meta.DigestOf(tx, p)
	if err == nil && digest != head.Digest {
		return fmt.Errorf("%w: partition %d: the rows do not match their digest at offset %d", ErrDamaged, p, head.Offset)
	}
	return err
}
