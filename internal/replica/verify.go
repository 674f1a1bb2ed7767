package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/store"
)

// ErrDamaged means that the store has lost some metadata, after a crash or on a bad disk.
// The node then needs a new directory, which it fills from the log and the other nodes.
var ErrDamaged = errors.New("replica: the metadata on disk are damaged")

// ErrSettings means that the settings were damaged and are removed. A log that was made anew begins
// with them as a state, which package rescue takes from it.
var ErrSettings = errors.New("replica: the settings on disk were damaged")

// verify checks the metadata at each start. After a crash the store may lack its newest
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
	if err := r.View(verifySettings); !errors.Is(err, ErrDamaged) {
		return err
	}
	g, err := Read(r, ReadGeneration)
	if err == nil { // the digest goes first, so that a crash in between is noticed
		err = drop(context.Background(), r.cfg.Store, [][]byte{settingsDigestKey, settingsKey, meta.Prefix(commitlog.Control), []byte(tokens), []byte(RemovedTokens)})
	}
	if err == nil && g.Number > 0 {
		err = ErrSettings
	}
	return err
}

// scrubLoop runs Verify while the node runs, and stops it on damage. It rests a hundred times as long as
// it has worked, and a minute at least.
func (r *Replica) scrubLoop(ctx context.Context) {
	for took := time.Duration(0); sleep.For(ctx, max(time.Minute, 100*took)); {
		began := time.Now()
		if err := r.View(func(tx store.Txn) error { return Verify(tx, len(r.parts)) }); errors.Is(err, ErrDamaged) {
			r.fail(err)
		}
		took = time.Since(began)
	}
}

// Verify reads all of a store with so many partitions. It returns store.ErrCorrupt if a table is damaged. It returns
// ErrDamaged if rows do not match their digest, as after a damaged write-ahead log or MANIFEST.
func Verify(tx store.Txn, partitions int) error {
	err := tx.Verify()
	if err == nil && !absent(tx, settingsDigestKey) { // it comes with the first CONFIG
		err = verifySettings(tx)
	}
	for p := 0; p < partitions && err == nil; p++ {
		err = verifyPartition(tx, dsv.Partition(p))
	}
	return err
}

func verifySettings(tx store.Txn) error {
	noted, err := store.Value(tx, settingsDigestKey)
	if found, bad := sumOfSettings(tx); err == nil && (bad != nil || !bytes.Equal(found[:], noted)) {
		return fmt.Errorf("%w: the settings do not match their digest", ErrDamaged)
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
