package login

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

func (ns *notes) load(tx store.Txn) error {
	for _, prefix := range []string{state.RevocationRows, state.RenewalRows} {
		err := store.Scan(tx, []byte(prefix), func(row store.Row) error {
			n, err := parseRow(row.Value)
			if err == nil {
				ns.index(n)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// add durably stores verified notes. The rows of one note share a transaction.
func (ns *notes) add(ctx context.Context, list []note) error {
	var rows []store.Row
	for _, n := range list {
		rows = append(rows, n.rows()...)
	}
	if len(rows) == 0 {
		return nil
	}
	if err := ns.db.PutLocal(ctx, rows...); err != nil {
		return err
	}
	for _, n := range list {
		ns.index(n)
	}
	return nil
}

// gc deletes replaced renewals, and the notes of tokens beyond their horizon. It keeps the latter for an extra
// jwt.Leeway, in case the clock is set back. A row that cannot be deleted now is found again at the next start.
func (ns *notes) gc(ctx context.Context) error {
	expired := ns.dropExpired(time.Now().Add(-jwt.Leeway).UnixMicro())
	for keys := range slices.Chunk(expired, peer.MaxNotes) {
		if err := ns.db.DeleteLocal(ctx, keys...); err != nil {
			return err
		}
	}
	return nil
}

// get returns the notes of some tokens, each with the newest renewals of its chain.
func (ns *notes) get(accessors [][]byte) (found []*wire.Note, _ error) {
	for _, raw := range accessors {
		accessor := accessorOf(raw)
		known := ns.stateOf(accessor)
		if known == (noteState{}) {
			continue
		}
		key := state.RenewalKey(accessor, known.renewedMicros)
		if known.revoked {
			key = state.RevocationKey(accessor)
		}
		n, err := ns.read(key)
		if err != nil {
			return nil, err
		}
		if n.chain == nil {
			continue
		}
		if n.renewals, err = ns.renewalsOf(n.chain.Lineage()); err != nil {
			return nil, err
		}
		found = append(found, n.message())
	}
	return found, nil
}

// renewalsOf returns the newest renewal of each token that has one.
func (ns *notes) renewalsOf(accessors []auth.Accessor) (renewals []auth.Renewal, _ error) {
	for _, accessor := range accessors {
		expiry := ns.stateOf(accessor).renewedMicros
		if expiry == 0 {
			continue
		}
		n, err := ns.read(state.RenewalKey(accessor, expiry))
		if err != nil {
			return nil, err
		}
		renewals = append(renewals, n.renewals...)
	}
	return renewals, nil
}

// read returns the note in a row, or the zero note if gc has deleted the row. It has a transaction of its own, because
// an earlier one might lack a row that the index has by now.
func (ns *notes) read(key []byte) (note, error) {
	return replica.Read(ns.db, func(tx store.Txn) (note, error) {
		value, err := store.Value(tx, key)
		if err != nil || value == nil {
			return note{}, err
		}
		return parseRow(value)
	})
}
