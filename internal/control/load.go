package control

import (
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// Load returns the head of the control topic and the settings that are kept in memory.
func Load(tx store.Txn) (meta.Head, *auth.TokenSet, error) {
	offset, revision, err := ReadPosition(tx)
	if err != nil {
		return meta.Head{}, nil, err
	}
	var changes []auth.Change
	if _, err := computeDigest(tx, func(c auth.Change) { changes = append(changes, c) }); err != nil {
		return meta.Head{}, nil, err
	}
	head, err := readHead(tx, offset)
	return head, new(auth.TokenSet).With(revision, changes), err
}
