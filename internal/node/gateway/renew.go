package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// RenewToken extends the token in text, or the session's own token if text is empty. increment is how long it should
// last from now on, or 0 for its TTL. A token with a fixed expiry is only described.
func (lg *Logins) RenewToken(ctx context.Context, s *Session, text dsv.Secret, increment time.Duration) (Bearer, error) {
	if increment < 0 {
		return Bearer{}, dsv.Invalid("increment", "is negative")
	}
	ctx, cancel := context.WithTimeout(ctx, lg.timeout)
	defer cancel()
	own, err := lg.sessionOf(ctx, s, text)
	if err != nil {
		return Bearer{}, err
	}
	chain := own.Signer.Chain
	if !chain.Lease().Renewable() {
		return own.Bearer(), nil
	}
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditLogin, Detail: "renew " + chain.Accessor().String() + " of " + chain.CallerID()})
	renewed := *own.Caller
	renewed.ExpiresMicros, err = lg.loginService.Renew(ctx, own.Signer, increment)
	return bearerOf(&renewed, own.Signer, chain), err
}

// sessionOf returns the session of the token in text, or s if text is empty.
func (lg *Logins) sessionOf(ctx context.Context, s *Session, text dsv.Secret) (*Session, error) {
	if text.Len() == 0 {
		return s, nil
	}
	other, err := lg.authn.Authenticate(ctx, text)
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		return nil, request.ErrNoToken
	}
	return other, err
}
