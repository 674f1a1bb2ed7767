package state

import (
	"context"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// A node drops no state before it has all of the new one on its disk, in the spool. All nodes may take a state at
// once. If they crashed then and the log were lost, none would have a state to make the next log from.

var spoolPrefix = []byte{'r', 'z'}

// Spool stores piece number n of a state. Number 0 is nil, and stands for dropping the state before it.
func Spool(ctx context.Context, st store.Store, p dsv.Partition, n uint32, piece *metapb.State) error {
	return store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.CommitNoSync, func(tx store.Txn) error {
		return control.PutMessage(tx, binary.BigEndian.AppendUint32(PartKey('z', p), n), piece)
	})
}

// DropSpool removes all that Spool has stored.
func DropSpool(ctx context.Context, st store.Store) error {
	return Drop(ctx, st, [][]byte{spoolPrefix})
}

// Unspool puts the states of the spool in the place of those in a store, which then follows a log. After a crash it
// can be called again. It does nothing and returns false if the spool is empty.
func Unspool(ctx context.Context, st store.Store, log int) (done bool, err error) {
	var rows []store.Row
	for page, more := (store.Page{Limit: 1}), true; more; page.After = rows[0].Key {
		if err = store.View(ctx, st, func(tx store.Txn) (err error) { rows, more, err = tx.Scan(spoolPrefix, page); return err }); err != nil || len(rows) == 0 {
			return false, err
		}
		p, piece := dsv.Partition(binary.BigEndian.Uint16(rows[0].Key[2:])), new(metapb.State)
		if binary.BigEndian.Uint32(rows[0].Key[4:]) == 0 {
			if err = SetGeneration(ctx, st, Generation{Number: log}, true); err == nil { // this syncs the spool, too
				err = DropSnapshot(ctx, st, p)
			}
		} else if err = proto.Unmarshal(rows[0].Value, piece); err == nil {
			err = AddChunk(ctx, st, p, piece)
		}
		if err != nil {
			return false, err
		}
	}
	if err := SetGeneration(ctx, st, Generation{Number: log, Whole: true}, true); err != nil {
		return false, err
	}
	return true, DropSpool(ctx, st)
}
