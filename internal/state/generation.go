package state

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/dsvault/dsv/internal/store"
)

// Generation is the log that a store follows.
type Generation struct {
	Number   int  // 0 is the first
	Whole    bool // false while a node changes to it: its state is good for nothing
	Restored bool // the store has what a backup had, and waits for a log made anew
}

var generationKey = []byte{'r', 'g'}

// ReadGeneration returns what SetGeneration has stored.
func ReadGeneration(tx store.Txn) (Generation, error) {
	row, err := store.Value(tx, generationKey)
	switch {
	case err != nil:
		return Generation{}, err
	case row == nil:
		return Generation{Whole: true}, nil
	case len(row) != 5:
		return Generation{}, ErrRow
	}
	return Generation{Number: int(binary.BigEndian.Uint32(row)), Whole: row[4] == 'w', Restored: row[4] == 'r'}, nil
}

// SetGeneration stores which log the store follows. What belonged to another log goes. With
// recheck the store counts as one that was not closed cleanly: it gets new keys, and all its rows
// are checked at the next start.
func SetGeneration(ctx context.Context, st store.Store, g Generation, recheck bool) error {
	row := append(binary.BigEndian.AppendUint32(nil, uint32(g.Number)), 0)
	if g.Whole {
		row[4] = 'w'
	} else if g.Restored {
		row[4] = 'r'
	}
	return store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.Commit, func(tx store.Txn) error {
		was, err := ReadGeneration(tx)
		if err != nil || was.Number != g.Number { // else these rows may prove that Kafka has lost records
			err = store.Scan(tx, []byte{'r', 'e'}, func(row store.Row) error { _, err := tx.Delete(row.Key); return err })
		}
		if err == nil && recheck {
			err = tx.Put(UncheckedKey, []byte{1})
		}
		return errors.Join(err, tx.Put(generationKey, row))
	})
}
