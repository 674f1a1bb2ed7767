package state

import (
	"context"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// A node drops its old snapshot only once all of the new one is on its disk, in the spool. All nodes may install a
// snapshot at the same time. Without the spool, if they crashed then and the log were lost, none would have a snapshot
// to rebuild the log from.

// Spool stores chunk number n of a partition's new snapshot. Chunk 0 is nil, and stands for dropping the old snapshot.
func Spool(ctx context.Context, st store.Store, p dsv.Partition, n uint32, chunk *metapb.Chunk) error {
	row, err := proto.MarshalOptions{Deterministic: true}.Marshal(chunk)
	if err != nil {
		return err
	}
	key := binary.BigEndian.AppendUint32(partitionKey(spoolRows, p), n)
	return updateNoSync(ctx, st, func(tx store.Txn) error { return tx.Put(key, row) })
}

// DropSpool removes all that Spool has stored.
func DropSpool(ctx context.Context, st store.Store) error {
	return dropRows(ctx, st, []byte(spoolRows))
}

// Unspool installs the spooled snapshots, after which the store follows the log of the given generation. After a
// crash it can be called again. It does nothing and returns false if the spool is empty.
func Unspool(ctx context.Context, st store.Store, generation int) (done bool, err error) {
	page := store.Page{Limit: 1}
	for more := true; more; {
		var rows []store.Row
		err := store.View(ctx, st, func(tx store.Txn) (err error) {
			rows, more, err = tx.Scan([]byte(spoolRows), page)
			return err
		})
		if err != nil || len(rows) == 0 {
			return false, err
		}
		if err := install(ctx, st, generation, rows[0]); err != nil {
			return false, err
		}
		page.After = rows[0].Key
	}
	if err := SetGeneration(ctx, st, Generation{Number: generation, Complete: true}, true); err != nil {
		return false, err
	}
	return true, DropSpool(ctx, st)
}

// install applies one row of the spool.
func install(ctx context.Context, st store.Store, generation int, row store.Row) error {
	p := dsv.Partition(binary.BigEndian.Uint16(row.Key[prefixLen:]))
	number := binary.BigEndian.Uint32(row.Key[prefixLen+2:])
	if number == 0 {
		// SetGeneration waits for the disk, so the spool is durable before anything is dropped.
		if err := SetGeneration(ctx, st, Generation{Number: generation}, true); err != nil {
			return err
		}
		return DropSnapshot(ctx, st, p)
	}
	chunk := new(metapb.Chunk)
	if err := proto.Unmarshal(row.Value, chunk); err != nil {
		return err
	}
	return AddChunk(ctx, st, p, chunk)
}
