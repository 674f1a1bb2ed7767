package replica

import (
	"bytes"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Endorse signs the public part of a pass with the key of this store.
func (id *StoreIdentity) Endorse(pass []byte) []byte {
	return proof.Sign(id.keys.Sign, proof.Pass, id.clusterID, pass)
}

// EndorseRenewal signs a token's accessor and new expiry with the key of this store.
func (id *StoreIdentity) EndorseRenewal(renewal []byte) []byte {
	return proof.Sign(id.keys.Sign, proof.Renewal, id.clusterID, renewal)
}

// SettledStores returns the store of each member that has the same active store in all partitions. Partitions that
// have stopped learn of no new store, and are left out unless all have stopped.
func (ps *Partitions) SettledStores() map[dsv.NodeID]dsv.StoreID {
	running := slices.DeleteFunc(slices.Clone(ps.data), (*partitionState).stopped)
	if len(running) == 0 {
		running = ps.data
	}
	settled := map[dsv.NodeID]dsv.StoreID{}
	for _, member := range ps.Config().Members {
		id := ps.StoreOf(running[0].id, member).ID
		differs := func(p *partitionState) bool { return !ps.IsActiveStore(p.id, member, id) }
		if !slices.ContainsFunc(running, differs) {
			settled[member] = id
		}
	}
	return settled
}

// PutLocal durably writes rows that belong to this node alone, and are not derived from the log. It works below the
// floor, since such rows revoke and renew logins. The caller must bound their number.
func (db *Database) PutLocal(ctx context.Context, rows ...store.Row) error {
	revokes := func(row store.Row) bool { return bytes.HasPrefix(row.Key, []byte(state.RevocationRows)) }
	if slices.ContainsFunc(rows, revokes) {
		db.makeRoomToRevoke()
	}
	return db.update(ctx, store.ReadWriteReserve, func(tx store.Txn) error {
		for _, row := range rows {
			if err := tx.Put(row.Key, row.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteLocal removes rows that PutLocal wrote, even on a full disk. A power cut may bring them back.
func (db *Database) DeleteLocal(ctx context.Context, keys ...[]byte) error {
	return db.transact(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn) error {
		for _, key := range keys {
			if _, err := tx.Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
}
