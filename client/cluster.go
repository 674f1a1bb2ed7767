package client

import (
	"context"
	"net/http"

	"github.com/dsvault/dsv"
)

// Status asks one node for the state of the cluster as it sees it.
func (c *Client) Status(ctx context.Context) (s dsv.Status, err error) {
	q := reading("status", http.MethodGet, "", "/v1/cluster")
	q.once = true
	q.aboutOneNode = true
	_, err = c.fetch(ctx, q, &s)
	return s, err
}

// Shards asks who holds a shard of each version of a secret.
func (c *Client) Shards(ctx context.Context, p dsv.Path) (s dsv.Shards, err error) {
	_, err = c.fetch(ctx, read("shards", http.MethodGet, p, "/shards", nil), &s)
	return s, err
}

// Operation tells what became of an operation, for 24 hours of log time; then
// it is KindGone with CodeForgotten.
func (c *Client) Operation(ctx context.Context, id dsv.TxID) (o dsv.Outcome, err error) {
	a, err := c.fetch(ctx, reading("operation", http.MethodGet, id.String(), "/v1/operations/"+id.String()), &o)
	o.Position = a.position
	return o, err
}

// SettingScope tells what a setting has to be signed for. It needs no token.
func (c *Client) SettingScope(ctx context.Context) (scope dsv.SettingScope, err error) {
	_, err = c.fetch(ctx, reading("settings", http.MethodGet, "", "/v1/settings"), &scope)
	return scope, err
}

// PutSetting sends a change that an administrator has signed, as dsvctl token does. It can be
// repeated: what took effect once is KindConflict or KindNotFound then.
//
// An end-to-end client has the members confirm it by their keys. A new token cannot be sent twice, so it needs a gateway.
func (c *Client) PutSetting(ctx context.Context, s dsv.Setting) (done dsv.SettingApplied, err error) {
	if c.EndToEnd() {
		return atHolders(ctx, c, s.Type, s.ID, func(ctx context.Context, h Holders) (dsv.SettingApplied, error) {
			extended, ok := h.(extendedHolders)
			if !ok {
				return dsv.SettingApplied{}, ErrNeedsGateway
			}
			return extended.PutSetting(ctx, s)
		})
	}
	q := &call{op: s.Type, name: s.ID, method: http.MethodPost, url: "/v1/settings", header: make(http.Header, 4)}
	q.json(s)
	_, err = c.fetch(ctx, q, &done)
	return done, err
}

// ReshareKeepers has the root key of one node split anew for other keepers or another threshold.
// After an error the old keepers are in force.
func (c *Client) ReshareKeepers(ctx context.Context, k dsv.KeeperSet, sign Signer) error {
	q := &call{op: "keepers reshare", method: http.MethodPut, url: "/v1/keepers", header: make(http.Header, 4)}
	q.json(k)
	return c.command(ctx, q, sign)
}

// RotateRootKey has one node start again with a new root key and an empty store. It returns when
// the node has begun with that. It is KindConflict if the cluster cannot do without the node now.
func (c *Client) RotateRootKey(ctx context.Context, sign Signer) error {
	return c.command(ctx, &call{op: "keys rotate", method: http.MethodPost, url: "/v1/keys/rotate", header: make(http.Header, 4)}, sign)
}
