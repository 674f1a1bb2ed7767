package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// ReadWithLiar is a strict read that has already heard of a decided change at
// an offset that no log has.
func (sec *Secrets) ReadWithLiar(s *Session, path dsv.Path, d int64) (dsv.Secret, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	r, err := sec.beginRead(ctx, &query{path: path, session: s, verb: auth.Read, needValue: true, lookup: sec.versionLookup(s, path, dsv.ReadOptions{})})
	if err != nil {
		return dsv.Secret{}, err
	}
	r.decidedOffset = d
	defer r.close()
	if err := r.lookup(ctx); err != nil {
		return dsv.Secret{}, err
	}
	a, err := r.run(ctx)
	return a.value, err
}

// Signers is for how many callers this node can sign.
func (au *Authenticator) Signers() int {
	return au.signers.Len()
}
