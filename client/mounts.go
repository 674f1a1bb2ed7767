package client

import (
	"context"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
)

// deleteMountTime is the time that DeleteMount gets on top of the timeouts in Config.
const deleteMountTime = 50 * time.Second

// Mounts returns the enabled mounts at and below a namespace ("" for all) in which the token has a right.
func (c *Client) Mounts(ctx context.Context, below string) ([]dsv.Mount, error) {
	q := newReadCall("list mounts", http.MethodGet, below, "/v1/cluster/mounts")
	q.param("below", below)
	var list dsv.Mounts
	_, err := c.fetch(ctx, q, &list)
	return list.Mounts, err
}

// Mount returns the enabled mount that contains a namespace, or an error of KindNotFound.
func (c *Client) Mount(ctx context.Context, ns dsv.Namespace) (m dsv.Mount, err error) {
	_, err = c.fetch(ctx, newReadCall("mount", http.MethodGet, ns.String(), nsURL(ns)+"/mount"), &m)
	return m, err
}

// CreateMount records a mount for Vault's clients. It is safe to repeat. Like every change of a mount, it needs the
// rights read, list, create, update and destroy on all secrets in and below path.
func (c *Client) CreateMount(ctx context.Context, path dsv.Namespace, settings dsv.MountChange) (m dsv.Mount, err error) {
	q := c.mountCall("create mount", http.MethodPut, path)
	q.setJSONBody(settings)
	_, err = c.fetch(ctx, q, &m)
	return m, err
}

// UpdateMount changes the description or the lease times of a mount, raises its version, or marks it as adopted.
func (c *Client) UpdateMount(ctx context.Context, path dsv.Namespace, change dsv.MountChange) (m dsv.Mount, err error) {
	q := c.mountCall("update mount", http.MethodPatch, path)
	q.setJSONBody(change)
	_, err = c.fetch(ctx, q, &m)
	return m, err
}

// DeleteMount purges all secrets of a mount, and disables it. After a failure, call it again. An adopted or
// unrecorded mount must be empty already.
func (c *Client) DeleteMount(ctx context.Context, path dsv.Namespace) error {
	q := c.mountCall("delete mount", http.MethodDelete, path)
	q.extraTime = deleteMountTime
	_, err := c.do(ctx, q)
	return err
}

// Unmount disables a mount, and leaves its secrets as they are.
func (c *Client) Unmount(ctx context.Context, path dsv.Namespace) error {
	q := c.mountCall("unmount", http.MethodDelete, path)
	q.flag("keep_secrets", true)
	_, err := c.do(ctx, q)
	return err
}

// mountCall returns a call that changes a mount. Each such call names the state that it wants, so it is retried like a
// write with an idempotency key.
func (c *Client) mountCall(op, method string, path dsv.Namespace) *call {
	q := &call{op: op, name: path.String(), method: method, url: nsURL(path) + "/mount", header: http.Header{}}
	c.setWriteHeaders(q, nil)
	return q
}
