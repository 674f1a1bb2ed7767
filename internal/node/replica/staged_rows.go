package replica

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// stagedRowKey returns the key of the row that may have a staged transaction, or nil if none has it. The answer holds
// for a writable store transaction that is open, and for a snapshot that is taken later: see stagedIndex.
func (s *Shards) stagedRowKey(t dsv.TxID) []byte {
	if int(t.Partition) >= len(s.staged) {
		return nil
	}
	return s.staged[t.Partition].rowKey(t)
}

// stagedEdits has the rows of staged transactions that one store transaction changes, so that it reads and writes each
// only once.
type stagedEdits []*state.StagedRow

// editStaged returns a transaction that is staged here, and its row, which out.edits.save will store. Both are nil if
// it is not staged.
func (s *Shards) editStaged(tx store.Txn, t dsv.TxID, out *shardChanges) (*state.Staged, *state.StagedRow, error) {
	key := s.stagedRowKey(t)
	if key == nil {
		return nil, nil, nil
	}
	i := slices.IndexFunc(out.edits, func(row *state.StagedRow) bool { return bytes.Equal(row.Key, key) })
	if i < 0 {
		row, err := state.ReadStagedRow(tx, key)
		if err != nil {
			return nil, nil, err
		}
		i = len(out.edits)
		out.edits = append(out.edits, row)
	}
	st, err := out.edits[i].Get(t)
	if err != nil || st == nil {
		return nil, nil, err
	}
	return st, out.edits[i], nil
}

// save writes the rows. It must precede the commit of tx.
func (e stagedEdits) save(tx store.Txn) error {
	for _, row := range e {
		if err := row.Save(tx); err != nil {
			return err
		}
	}
	return nil
}
