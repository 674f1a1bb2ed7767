package gateway

import (
	"bytes"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

const unknownTokenDetail = "this cluster does not know the token: it belongs to another cluster, or is truncated or mistyped"

// Unauthenticated returns the refusal of a token, with a cause that its bearer may know.
func Unauthenticated(cause string) *dsv.Error {
	e := dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "no usable identity: "+cause)
	e.Err = auth.ErrExplained
	return e
}

// ExplainRefusal says why Authenticate has refused a token. Only a caller who has the whole token learns what became of
// it, so the explanation does not reveal whether an id exists.
func (au *Authenticator) ExplainRefusal(token dsv.Secret) string {
	signer, err := auth.ParseSigner(au.member.ClusterID, token.Reveal())
	switch {
	case err != nil && bytes.HasPrefix(token.Reveal(), []byte("eyJ")):
		return "this is a JWT, not a DSV token: log in with it to get one"
	case err != nil && bytes.HasPrefix(token.Reveal(), []byte(dsv.EndToEndPrefix)):
		return unknownTokenDetail
	case err != nil && !bytes.HasPrefix(token.Reveal(), []byte("dsv.")):
		return `this is not a DSV token, which would begin with "dsv."`
	case err != nil:
		return unknownTokenDetail
	}
	return au.explainSigner(signer)
}

// explainSigner is ExplainRefusal for a caller who has the signer's key.
func (au *Authenticator) explainSigner(signer *auth.Signer) string {
	chain := signer.Chain
	switch {
	case chain != nil && hasPassed(chain.HardExpiresMicros()):
		return expiredAt(chain.HardExpiresMicros())
	case chain != nil && hasPassed(au.loginService.ExpiryOf(chain)):
		return "the token has expired, since it or one that it was made from was not renewed in time: get a new one"
	case chain != nil && chain.Pass != nil && au.loginService.WasIssued(signer, nil):
		return "the login was revoked, or its issuer, binding or role has changed: log in again"
	case chain != nil && chain.Pass != nil:
		return "too few of the nodes that signed this login are still in the cluster, or it is not genuine: log in again"
	}
	root, _ := replica.Read(au.db, func(tx store.Txn) (*metapb.Token, error) { return control.Token(tx, signer.ID) })
	switch {
	case !au.loginService.WasIssued(signer, auth.TokenKey(root)):
		return unknownTokenDetail
	case root.GetExpiresUs() != 0 && hasPassed(root.GetExpiresUs()):
		return expiredAt(root.GetExpiresUs())
	case chain != nil:
		return "the token was revoked, or one that it was made from: get a new one"
	}
	revoked, _ := replica.Read(au.db, func(tx store.Txn) (*metapb.Token, error) { return control.RevokedToken(tx, signer.ID) })
	if revoked == nil {
		return "the token has only just reached this node: try again"
	}
	return "the token was revoked: get a new one"
}

func hasPassed(micros int64) bool { return time.Now().UnixMicro() >= micros }

func expiredAt(micros int64) string {
	return "the token expired at " + time.UnixMicro(micros).UTC().Format(time.RFC3339) + ": get a new one"
}
