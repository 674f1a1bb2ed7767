package replica

import (
	"errors"

	"github.com/dsvault/dsv/internal/datastore"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Revoked reports whether an id was revoked, and whether a token had it then.
func (r *Replica) Revoked(id string) (revoked, made bool, err error) {
	err = r.View(func(tx store.Txn) error {
		gone, err := find(removedTokens, tx, id)
		revoked, made = gone != nil && !r.Book().Has(id), gone.GetCreatedUs() != 0
		return err
	})
	return revoked, made, err
}

// Token returns a token in force or, with its name alone, one that was revoked; nil if there is none.
func Token(tx store.Txn, id string) (*metapb.Token, error) {
	t, err := find(tokens, tx, id)
	if t != nil || err != nil {
		return t, err
	}
	return find(removedTokens, tx, id)
}

// find returns a token, nil if there is none.
func find(in *datastore.Type[metapb.Token], tx store.Txn, id string) (*metapb.Token, error) {
	t, err := in.Get(tx, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	return t, err
}
