package control

import (
	"errors"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// CallerSince returns the creation time of the oldest token that matches caller, which is an id such as
// "token:0123456789abcdef" or a name. It returns 0 if there is none. It also returns 0 if the name may have been used
// by a login, or by a token that was lost in a restore.
func CallerSince(tx store.Txn, caller string) (micros int64, _ error) {
	if id, isID := strings.CutPrefix(caller, "token:"); isID && auth.IsID(id) {
		t, err := Token(tx, id)
		return t.GetCreatedUs(), err
	}
	if caller == "" {
		return 0, nil
	}
	if had, err := hadBindings(tx); had || err != nil {
		return 0, err
	}
	if restores, err := readRestores(tx); len(restores) > 0 || err != nil {
		return 0, err
	}
	var oldestUnnamed int64 // Tombstones of level 1 have no name.
	visit := func(t *metapb.Token) error {
		switch created := t.GetCreatedUs(); {
		case created == 0:
		case t.GetName() == caller && (micros == 0 || created < micros):
			micros = created
		case t.GetName() == "" && (oldestUnnamed == 0 || created < oldestUnnamed):
			oldestUnnamed = created
		}
		return nil
	}
	err := errors.Join(activeTokens.Each(tx, visit), revokedTokens.Each(tx, visit))
	if oldestUnnamed != 0 {
		micros = min(micros, oldestUnnamed)
	}
	return micros, err
}

// HadToken reports whether caller, as in CallerSince, is a token that exists or has been revoked.
func HadToken(tx store.Txn, caller string) (had bool, _ error) {
	if id, isID := strings.CutPrefix(caller, "token:"); isID && auth.IsID(id) {
		t, err := Token(tx, id)
		return t.GetCreatedUs() != 0, err // Any id can be revoked, and then has a tombstone without a time.
	}
	visit := func(t *metapb.Token) error {
		had = had || caller != "" && t.GetName() == caller
		return nil
	}
	err := errors.Join(activeTokens.Each(tx, visit), revokedTokens.Each(tx, visit))
	return had, err
}

func hadBindings(tx store.Txn) (had bool, _ error) {
	active := bindings.Each(tx, func(*metapb.PolicyItem) error {
		had = true
		return nil
	})
	deleted := deletedItems.Each(tx, func(item *metapb.PolicyItem) error {
		had = had || strings.HasPrefix(item.GetId(), tombstoneID(auth.BindingType, ""))
		return nil
	})
	return had, errors.Join(active, deleted)
}
