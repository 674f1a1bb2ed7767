package client

import (
	"context"
	"net/http"

	"github.com/dsvault/dsv"
)

// Status asks one node for the state of the cluster as it sees it.
func (c *Client) Status(ctx context.Context) (s dsv.Status, err error) {
	q := newReadCall("status", http.MethodGet, "", "/v1/cluster")
	q.singleRound = true
	q.mayOverlap = false
	_, err = c.fetch(ctx, q, &s)
	return s, err
}

// Shards reports which nodes hold a shard of each version of a secret.
func (c *Client) Shards(ctx context.Context, p dsv.Path) (s dsv.Shards, err error) {
	_, err = c.fetch(ctx, newSecretRead("shards", http.MethodGet, p, "/shards", nil), &s)
	return s, err
}

// Operation returns the outcome of an operation. Nodes keep it for 24 hours by the log's clock. After that, the error
// is KindGone with CodeForgotten.
func (c *Client) Operation(ctx context.Context, id dsv.TxID) (o dsv.Outcome, err error) {
	q := newReadCall("operation", http.MethodGet, id.String(), "/v1/operations/"+id.String())
	q.isOtherName = true
	a, err := c.fetch(ctx, q, &o)
	o.Position = a.position
	return o, err
}

// SettingScope returns the ids that the signature of a setting must cover. It needs no token.
func (c *Client) SettingScope(ctx context.Context) (scope dsv.SettingScope, err error) {
	_, err = c.fetch(ctx, newReadCall("settings", http.MethodGet, "", "/v1/settings"), &scope)
	return scope, err
}

// PutSetting sends a change that an admin token has signed, as dsvctl token does. It is safe to repeat: a change that
// has already taken effect gives KindConflict or KindNotFound.
//
// An end-to-end client sends the change to the members directly, and identifies those that confirm it by their keys. It
// cannot create a token that way, because that change cannot be sent twice: the error is [ErrNeedsGateway].
func (c *Client) PutSetting(ctx context.Context, s dsv.Setting) (done dsv.SettingApplied, err error) {
	q := &call{op: s.Type, name: s.ID, isOtherName: true, method: http.MethodPost, url: "/v1/settings", header: make(http.Header, 4)}
	if c.EndToEnd() {
		q.atHolders = func(ctx context.Context, h Holders) (err error) {
			extended, ok := h.(extendedHolders)
			if !ok {
				return ErrNeedsGateway
			}
			done, err = extended.PutSetting(ctx, s)
			return err
		}
		_, err = c.do(ctx, q)
		return done, err
	}
	q.setJSONBody(s)
	_, err = c.fetch(ctx, q, &done)
	return done, err
}

// ReshareKeepers makes one node split its root key again, for other keepers or another threshold. After an error the
// old keepers stay active.
func (c *Client) ReshareKeepers(ctx context.Context, k dsv.KeeperSet, sign Signer) error {
	q := &call{op: "keepers reshare", method: http.MethodPut, url: "/v1/keepers", header: make(http.Header, 4)}
	q.setJSONBody(k)
	return c.command(ctx, q, sign)
}

// RotateRootKey makes one node restart with a new root key and an empty store. It returns once the node has begun. The
// error is KindConflict if the cluster cannot do without the node now.
func (c *Client) RotateRootKey(ctx context.Context, sign Signer) error {
	return c.command(ctx, &call{op: "keys rotate", method: http.MethodPost, url: "/v1/keys/rotate", header: make(http.Header, 4)}, sign)
}
