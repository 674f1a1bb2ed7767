package state

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/dsvault/dsv/internal/store"
)

// Generation is the log that a store follows.
type Generation struct {
	Number   int  // The first log is 0.
	Complete bool // It is false while the node installs the log's snapshots, and the store is unusable then.
	Restored bool // The store has the rows of a backup, and waits for a rebuilt log.
}

const (
	generationKey = "rg"

	// The last byte of the row is one of these flags, or 0.
	completeFlag = 'w'
	restoredFlag = 'r'
)

// ReadGeneration returns what SetGeneration has stored. A new store follows the first log.
func ReadGeneration(tx store.Txn) (Generation, error) {
	row, err := store.Value(tx, []byte(generationKey))
	switch {
	case err != nil:
		return Generation{}, err
	case row == nil:
		return Generation{Complete: true}, nil
	case len(row) != 5:
		return Generation{}, ErrRow
	}
	return Generation{
		Number:   int(binary.BigEndian.Uint32(row)),
		Complete: row[4] == completeFlag,
		Restored: row[4] == restoredFlag,
	}, nil
}

func (g Generation) encode() []byte {
	var flag byte
	switch {
	case g.Complete:
		flag = completeFlag
	case g.Restored:
		flag = restoredFlag
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(g.Number)), flag)
}

// SetGeneration durably stores which log the store follows. With recheck, the store is treated as if it was not closed
// cleanly: at the next start it gets new keys, and all its rows are checked.
func SetGeneration(ctx context.Context, st store.Store, g Generation, recheck bool) error {
	return store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.Commit, func(tx store.Txn) error {
		// Within one log the leader epochs stay, because they may prove that Kafka has lost records.
		was, err := ReadGeneration(tx)
		if err != nil || was.Number != g.Number {
			err = store.Scan(tx, []byte(epochRows), func(row store.Row) error {
				_, err := tx.Delete(row.Key)
				return err
			})
		}
		if err == nil && recheck {
			err = tx.Put(UncheckedKey(), []byte{1})
		}
		return errors.Join(err, tx.Put([]byte(generationKey), g.encode()))
	})
}
