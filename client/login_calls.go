package client

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
)

// Login exchanges a JWT for a short-lived token. It neither sends nor changes the client's own token.
// A refusal has the code [dsv.CodeLoginRefused], and its reasons in the error's Faults.
// With a fingerprint, the JWT must be of an end-to-end issuer, and no node gets its signature or the token.
// Without one, such a JWT is refused before it is sent.
func (c *Client) Login(ctx context.Context, r dsv.LoginRequest) (dsv.Login, error) {
	if r.JWT.Len() > dsv.MaxJWT {
		return dsv.Login{}, dsv.Invalid("jwt", "is longer than 16 KiB")
	}
	if c.EndToEnd() {
		return c.holders.login(ctx, &c.cfg, c.endpoints, r)
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	if err := c.checkOrdinaryJWT(ctx, r.JWT); err != nil {
		return dsv.Login{}, err
	}
	return c.postCredential(ctx, "/v1/login", map[string]string{
		"issuer":  r.Issuer,
		"binding": r.Binding,
		"jwt":     string(r.JWT.Reveal()),
	})
}

// LoginAppRole is Login with the two halves of a static token dsv.ROLE_ID.SECRET_ID. It returns a child of that token.
func (c *Client) LoginAppRole(ctx context.Context, roleID string, secretID dsv.Secret) (dsv.Login, error) {
	return c.postCredential(ctx, "/v1/login/approle", map[string]string{
		"role_id":   roleID,
		"secret_id": string(secretID.Reveal()),
	})
}

// CreateChildToken returns a token with the client's identity and rights, which becomes invalid when the client's token
// does. It expires after ttl, or after an hour if that is 0, and after 24 hours at the latest.
func (c *Client) CreateChildToken(ctx context.Context, ttl time.Duration) (dsv.Login, error) {
	return c.CreateChild(ctx, dsv.ChildRequest{Life: ttl})
}

// CreateChild is CreateChildToken for a child that may have fewer roles and rights, or only one namespace.
func (c *Client) CreateChild(ctx context.Context, r dsv.ChildRequest) (dsv.Login, error) {
	if r.Life < 0 {
		return dsv.Login{}, dsv.Invalid("life", "is negative")
	}
	if c.EndToEnd() {
		return atHolders(ctx, c, "token child", "", func(ctx context.Context, h Holders) (dsv.Login, error) {
			return h.CreateChild(ctx, r)
		})
	}
	q := newReadCall("token child", http.MethodPost, "", "/v1/token/children")
	q.setJSONBody(struct {
		TTL   int64    `json:"ttl_seconds,omitempty"`
		Roles []string `json:"roles,omitempty"`
		Verbs []string `json:"verbs,omitempty"`

		Namespace dsv.Namespace `json:"namespace,omitzero"`
	}{int64(math.Ceil(r.Life.Seconds())), r.Roles, r.Verbs, r.Namespace})
	return q.newToken(c.do(ctx, q))
}

// LookupChild describes a child of the client's token by its accessor, or any token by its text. The error is
// KindNotFound if that token has expired or was revoked, and KindDenied for the accessor of another token's child.
func (c *Client) LookupChild(ctx context.Context, ref dsv.TokenRef) (id dsv.Identity, err error) {
	if c.EndToEnd() {
		return atHolders(ctx, c, "token lookup", "", func(ctx context.Context, h Holders) (dsv.Identity, error) {
			return h.LookupChild(ctx, ref)
		})
	}
	err = c.postTokenRef(ctx, "lookup", ref, &id)
	return id, err
}

// RevokeChild revokes a child of the client's token by its accessor, or any child or login token by its text. That
// token's children are revoked too. The call is safe to repeat.
func (c *Client) RevokeChild(ctx context.Context, ref dsv.TokenRef) error {
	if c.EndToEnd() {
		_, err := c.do(ctx, &call{op: "token revoke", atHolders: func(ctx context.Context, h Holders) error { return h.RevokeChild(ctx, ref) }})
		return err
	}
	return c.postTokenRef(ctx, "revoke", ref, nil)
}

// postTokenRef sends a request that names a token, and decodes the response into result unless that is nil.
func (c *Client) postTokenRef(ctx context.Context, action string, ref dsv.TokenRef, result any) (err error) {
	text := string(ref.Token.Reveal())
	if fault := tokenFault(text); fault != "" {
		return dsv.Invalid("token", fault)
	}
	q := newReadCall("token "+action, http.MethodPost, "", "/v1/token/children/"+action)
	q.setJSONBody(struct {
		Token    string `json:"token,omitempty"`
		Accessor string `json:"accessor,omitempty"`
	}{text, ref.Accessor})
	defer clear(q.body)
	if result == nil {
		_, err = c.do(ctx, q)
	} else {
		_, err = c.fetch(ctx, q, result)
	}
	return err
}

// RevokeSelf revokes the client's token and its children. That token must come from a login, or be a child.
func (c *Client) RevokeSelf(ctx context.Context) error {
	if c.EndToEnd() {
		_, err := c.do(ctx, &call{op: "token revoke", atHolders: func(ctx context.Context, h Holders) error { return h.RevokeSelf(ctx) }})
		return err
	}
	_, err := c.do(ctx, &call{op: "token revoke", method: http.MethodPost, url: "/v1/token/revoke", header: make(http.Header, 4)})
	return err
}

// postCredential sends a login request. A login stores nothing, so it can be retried like a read.
func (c *Client) postCredential(ctx context.Context, url string, body map[string]string) (dsv.Login, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	q := newReadCall("login", http.MethodPost, "", url)
	q.mayOverlap = true
	q.setJSONBody(body)
	defer clear(q.body)
	return q.newToken(c.doAs(ctx, q, ""))
}

// newToken decodes the response to a call that creates a token, or returns err.
func (q *call) newToken(a *response, err error) (dsv.Login, error) {
	if err != nil {
		return dsv.Login{}, err
	}
	defer clear(a.body)
	var body struct {
		dsv.Login
		Text string `json:"token"`
	}
	if err := json.Unmarshal(a.body, &body); err != nil {
		return dsv.Login{}, q.malformed(err)
	}
	if body.Text == "" || tokenFault(body.Text) != "" {
		return dsv.Login{}, q.malformed(errors.New("it has no token"))
	}
	body.Token = dsv.SecretOf([]byte(body.Text))
	return body.Login, nil
}
