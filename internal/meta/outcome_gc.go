package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

const (
	cleanupsPerRecord = 64                  // outcomes that one record removes
	gcInterval        = dsv.MicrosPerSecond // how long, on E, the removal of an old outcome may be delayed, so that removals are batched
)

// gcOutcomes removes up to cleanupsPerRecord outcomes that are older than outcomeRetention. Readers ignore such
// outcomes whether or not they are removed.
//
// The scan starts at ClearedUs, since scanning over deleted rows is slow until the store compacts. No transaction with
// a lower T0 has a row, because earlier calls have removed them in the order of T0. None can get a row either:
// ClearedUs is never above E - MaxSkew, E never falls, and a COMMIT with a T0 below E - MaxSkew is void.
func (m *machine) gcOutcomes() error {
	h := m.head
	if !forgotten(h.GetEUs()-gcInterval, h.GetClearedUs()) {
		return nil
	}
	from := dsv.TxID{Partition: m.p, T0: h.GetClearedUs()}
	items, _, err := m.tx.Scan(rowKey(m.p, kindTx, 0), store.Page{From: txKey(from), Limit: cleanupsPerRecord + 1})
	if err != nil {
		return err
	}
	h.ClearedUs = h.GetEUs() - MaxSkew
	for i, it := range items {
		id, ok := txOfKey(it.Key)
		if !ok {
			return corrupt(it.Key, "not a txid")
		}
		if i == cleanupsPerRecord || !forgotten(h.GetEUs(), id.T0) {
			h.ClearedUs = min(h.ClearedUs, id.T0)
			return nil
		}
		if err := m.removeOutcome(id, it); err != nil {
			return err
		}
	}
	return nil
}

// forgotten reports whether the outcome of a transaction that started at t0 is no longer kept when the clock E shows e.
func forgotten(e, t0 int64) bool { return t0 < e-outcomeRetention }

func (m *machine) removeOutcome(id dsv.TxID, it store.Row) error {
	row, err := unmarshal[metapb.TxRow](it)
	if err != nil {
		return err
	}
	if row.GetIdempotencyKey() != "" {
		key := idemKey(m.p, row.GetNamespace(), row.GetCaller(), row.GetIdempotencyKey())
		old, err := store.Value(m.tx, key)
		if err != nil {
			return err
		}
		if string(old) == string(id.Bytes()) { // else a later transaction has the key
			if err := m.remove(key, old); err != nil {
				return err
			}
		}
	}
	return m.remove(it.Key, it.Value)
}
