package state

import (
	"errors"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
)

// putRecorder is a store transaction that only takes puts.
type putRecorder struct {
	store.Txn
	rows []store.Row
}

func (r *putRecorder) Put(key, value []byte) error {
	r.rows = append(r.rows, store.Row{Key: key, Value: value})
	return nil
}

func saved(t *testing.T, txs []NewStaged) []store.Row {
	tx := new(putRecorder)
	for _, row := range PackStaged(txs) {
		if err := row.Save(tx); err != nil {
			t.Fatal(err)
		}
	}
	return tx.rows
}

func newStaged(p dsv.Partition, t0 int, shares bool) NewStaged {
	staged := &Staged{Prepare: make([]byte, 32), Namespace: "app", SinceUs: int64(t0)}
	return NewStaged{ID: dsv.TxID{Partition: p, T0: int64(t0)}, Staged: staged, Shares: shares}
}

func TestPackedRowsAreBoundedAndHaveEachTransactionOnce(t *testing.T) {
	var txs []NewStaged
	for i := range 600 {
		txs = append(txs, newStaged(dsv.Partition(i%2), i, i != 7))
	}
	rows := saved(t, txs)
	var found []int64
	for _, stored := range rows {
		row, err := decodeStagedRow(stored)
		if err != nil || len(stored.Value) > MaxSharedRow {
			t.Fatalf("a row of %d bytes: %v", len(stored.Value), err)
		}
		for _, id := range row.IDs() {
			s, err := row.Get(id)
			if err != nil || s.GetSinceUs() != id.T0 || id.Partition != row.IDs()[0].Partition {
				t.Fatalf("%v is stored as %v: %v", id, s, err)
			}
			found = append(found, id.T0)
		}
	}
	slices.Sort(found)
	if len(found) != len(txs) || len(slices.Compact(found)) != len(txs) || len(rows) != 7 {
		t.Errorf("%d rows have %d transactions", len(rows), len(found))
	}
}

func TestRowOfOneTransactionIsThatOfEarlierReleases(t *testing.T) {
	for _, txs := range [][]NewStaged{{newStaged(0, 1, true)}, {newStaged(0, 1, false), newStaged(0, 2, false)}} {
		for i, row := range saved(t, txs) {
			if !slices.Equal(row.Key, StagedKey(txs[i].ID)) || !slices.Equal(row.Value, wire.Marshal(txs[i].Staged)) {
				t.Errorf("the row is %x: %x", row.Key, row.Value)
			}
		}
	}
}

func TestCutSharedRowIsDamaged(t *testing.T) {
	row := saved(t, []NewStaged{newStaged(0, 1, true), newStaged(0, 2, true)})[0]
	for length := len(row.Value)/2 + 1; length < len(row.Value); length++ {
		if _, err := decodeStagedRow(store.Row{Key: row.Key, Value: row.Value[:length]}); !errors.Is(err, ErrRow) {
			t.Errorf("the first %d bytes: %v", length, err)
		}
	}
}
