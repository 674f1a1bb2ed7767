package gateway

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// attachmentGuard decides whether a caller may read a rotation record. Such a record contains the passwords of the
// secret that it is attached to, so the caller must be allowed to read that secret too. Holders check this again.
type attachmentGuard struct {
	db      *replica.Database
	session *Session
}

// secretOf returns the secret that a match is attached to, and false if it has no value or is not attached.
func (g attachmentGuard) secretOf(tx store.Txn, m match) (dsv.Path, bool, error) {
	if !m.version.Labeled || m.err != nil {
		return dsv.Path{}, false, nil
	}
	return g.db.AttachedTo(tx, m.version.Path)
}

// authorize refuses the value of a match that is attached to a secret which the caller may not read.
func (g attachmentGuard) authorize(tx store.Txn, m match) error {
	secret, isAttached, err := g.secretOf(tx, m)
	if !isAttached {
		return err
	}
	return g.authorizeAttached(m.version.Path, secret)
}

func (g attachmentGuard) authorizeAttached(record, secret dsv.Path) error {
	access := OnSecret(auth.Read, secret)
	denial := dsv.AsError(g.session.explainDenial(access, g.session.decide(access)))
	if denial == nil {
		return nil
	}
	g.session.auditAccess(OnSecret(auth.Read, record), denial)
	detail := fmt.Sprintf("%s has the passwords of %s, and %s", record, secret, denial.Detail)
	return &dsv.Error{Kind: denial.Kind, Code: denial.Code, Detail: detail, Err: auth.ErrExplained}
}
