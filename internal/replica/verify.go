package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// ErrDamaged means that the store has lost some metadata, after a crash or on a bad disk.
// The node then needs a new directory, which it fills from the log and the other nodes.
var ErrDamaged = errors.New("replica: the metadata on disk are damaged")

// ErrSettings means that the settings were damaged and are removed. A log that was made anew begins
// with them as a state, which package rescue takes from it.
var ErrSettings = errors.New("replica: the settings on disk were damaged")

// verify checks the metadata after an unclean close. The store may lack its newest
// commits, which does no harm: the log has them. But it may also have lost rows of earlier
// commits, with a table or a write-ahead log. So the rows of each partition are compared
// with the digest in its head. Settings that do not match theirs are removed, and read from
// the control topic again before the node serves.
func (r *Replica) verify() error {
	for _, p := range r.parts {
		if err := r.View(func(tx store.Txn) error { return verifyPartition(tx, p.id) }); err != nil {
			return err
		}
	}
	var g Generation
	sound := false
	err := r.View(func(tx store.Txn) error {
		noted, err := store.Value(tx, settingsDigestKey)
		found, bad := sumOfSettings(tx)
		if sound = bad == nil && bytes.Equal(found[:], noted); err == nil && !sound {
			g, err = ReadGeneration(tx)
		}
		return err
	})
	if err == nil && !sound { // the digest goes first, so that a crash in between is noticed
		err = drop(context.Background(), r.cfg.Store, [][]byte{settingsDigestKey, settingsKey, meta.Prefix(commitlog.Control), []byte(tokens), []byte(RemovedTokens)})
	}
	if err == nil && g.Number > 0 {
		err = ErrSettings
	}
	return err
}

func verifyPartition(tx store.Txn, p dsv.Partition) error {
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
