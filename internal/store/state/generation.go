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
	// BackupTime is the time of that backup in µs, which tells it from the node's other backups.
	BackupTime int64
}

const (
	generationKey = "rg"

	// The row has the number, one of these flags or 0, and then any BackupTime as a varint.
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
	case len(row) < 5:
		return Generation{}, ErrRow
	}
	backupTime, size := binary.Varint(row[5:])
	if 5+size != len(row) {
		return Generation{}, ErrRow
	}
	return Generation{
		Number:     int(binary.BigEndian.Uint32(row)),
		Complete:   row[4] == completeFlag,
		Restored:   row[4] == restoredFlag,
		BackupTime: backupTime,
	}, nil
}

func (g Generation) encode() []byte {
	row := binary.BigEndian.AppendUint32(nil, uint32(g.Number))
	switch {
	case g.Complete:
		return append(row, completeFlag)
	case g.Restored:
		return binary.AppendVarint(append(row, restoredFlag), g.BackupTime)
	}
	return append(row, 0)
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
