package state

import (
	"bytes"
	"context"
	"slices"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// chunkBytes is the size of the rows in one chunk. Chunks are small, because writes wait behind them in the
	// log while a checkpoint is made. All nodes must cut a snapshot alike, so this and rowOverhead cannot change.
	chunkBytes  = 64 << 10
	rowOverhead = 16

	// dropAtOnce is how many rows one transaction of dropRows deletes.
	dropAtOnce = 1024
)

func hasAnyPrefix(key []byte, prefixes [][]byte) bool {
	return slices.ContainsFunc(prefixes, func(prefix []byte) bool { return bytes.HasPrefix(key, prefix) })
}

// updateNoSync runs f in a transaction that may use the disk's reserve, and commits without waiting for the disk.
func updateNoSync(ctx context.Context, st store.Store, f func(store.Txn) error) error {
	return store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.CommitNoSync, f)
}

// cutChunks cuts the rows under prefixes into chunks, and calls each with them. There is at least one chunk, and the
// last one has Last set.
func cutChunks(tx store.Txn, prefixes [][]byte, each func(*metapb.Chunk) error) error {
	chunk, size := new(metapb.Chunk), 0
	for _, prefix := range prefixes {
		err := store.Scan(tx, prefix, func(r store.Row) error {
			if size > 0 && size+len(r.Key)+len(r.Value) > chunkBytes {
				if err := each(chunk); err != nil {
					return err
				}
				chunk, size = new(metapb.Chunk), 0
			}
			size += len(r.Key) + len(r.Value) + rowOverhead
			chunk.Rows = append(chunk.Rows, &metapb.Row{Key: r.Key, Value: r.Value})
			return nil
		})
		if err != nil {
			return err
		}
	}
	chunk.Last = true
	return each(chunk)
}

// addRows writes those rows of a chunk that lie under prefixes. It does not wait for the disk.
func addRows(ctx context.Context, st store.Store, chunk *metapb.Chunk, prefixes [][]byte) error {
	return updateNoSync(ctx, st, func(tx store.Txn) error {
		for _, r := range chunk.GetRows() {
			if !hasAnyPrefix(r.GetKey(), prefixes) {
				continue
			}
			if err := tx.Put(r.GetKey(), r.GetValue()); err != nil {
				return err
			}
		}
		return nil
	})
}

// dropRows deletes the rows under prefixes, in that order and in many transactions. It does not wait for the disk.
func dropRows(ctx context.Context, st store.Store, prefixes ...[]byte) error {
	for _, prefix := range prefixes {
		for more := true; more; {
			err := updateNoSync(ctx, st, func(tx store.Txn) (err error) {
				more, err = dropPage(tx, prefix)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func dropPage(tx store.Txn, prefix []byte) (more bool, err error) {
	rows, more, err := tx.Scan(prefix, store.Page{Limit: dropAtOnce})
	if err != nil {
		return false, err
	}
	for _, r := range rows {
		if _, err := tx.Delete(r.Key); err != nil {
			return false, err
		}
	}
	return more, nil
}
