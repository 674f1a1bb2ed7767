package apitest

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/login"
)

// Credential is the only JWT, and the only secret id, that logs in here. A login gives a static token that may do
// everything: real passes need the nodes of package core or dev.
const Credential = "header.payload.signature"

func (c *Gateway) Login(ctx context.Context, q dsv.LoginRequest) (dsv.Login, error) {
	l, err := c.logIn(ctx, q.JWT, dsv.ReasonSignature)
	l.Issuer = q.Issuer
	l.Binding = q.Binding
	return l, err
}

func (c *Gateway) LoginAppRole(ctx context.Context, _ string, secretID dsv.Secret, _ auth.Lifetime) (dsv.Login, error) {
	return c.logIn(ctx, secretID, dsv.ReasonCredentials)
}

func (c *Gateway) logIn(ctx context.Context, credential dsv.Secret, otherwise dsv.Code) (dsv.Login, error) {
	if string(credential.Reveal()) != Credential {
		return dsv.Login{}, dsv.LoginRefused(dsv.Fault{Code: otherwise, Detail: "the credential is wrong"})
	}
	return c.CreateChild(ctx, nil, dsv.ChildRequest{})
}

func (c *Gateway) CreateChild(ctx context.Context, _ *gateway.Session, q dsv.ChildRequest) (dsv.Login, error) {
	token := dsv.SecretOf([]byte(c.Token(auth.AllVerbs, "")))
	s, err := c.Authenticate(ctx, token)
	if err != nil {
		return dsv.Login{}, err
	}
	l := s.Describe()
	l.Token = token
	l.Expires, l.TTL = login.ExpiryAndTTL(time.Now().Add(cmp.Or(q.Life, auth.DefaultTTL)).UnixMicro())
	return l, nil
}

// CreateChildFromSpec gives every child token a fixed expiry.
func (c *Gateway) CreateChildFromSpec(ctx context.Context, s *gateway.Session, q gateway.ChildSpec) (dsv.Login, error) {
	return c.CreateChild(ctx, s, dsv.ChildRequest{Life: q.Lifetime.TTL})
}

// RenewToken only describes a token, since all are static here.
func (c *Gateway) RenewToken(ctx context.Context, s *gateway.Session, text dsv.Secret, _ time.Duration) (gateway.Bearer, error) {
	if text.Len() == 0 {
		return s.Bearer(), nil
	}
	return c.LookupToken(ctx, s, dsv.TokenRef{Token: text})
}

// RevokeSelf only counts the call.
func (c *Gateway) RevokeSelf(context.Context, *gateway.Session) error {
	err := c.enter("revoke-self")
	defer c.mu.Unlock()
	return err
}

// LookupToken knows a token by its text, and takes every accessor for the session's own.
func (c *Gateway) LookupToken(ctx context.Context, s *gateway.Session, ref dsv.TokenRef) (_ gateway.Bearer, err error) {
	if ref.Accessor == "" {
		if s, err = c.Authenticate(ctx, ref.Token); err != nil {
			return gateway.Bearer{}, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no such token")
		}
	}
	return gateway.Bearer{Caller: s.Caller, Accessor: s.Signer.ID}, nil
}

// RevokeToken only counts the call.
func (c *Gateway) RevokeToken(ctx context.Context, s *gateway.Session, _ dsv.TokenRef) error {
	return c.RevokeSelf(ctx, s)
}
