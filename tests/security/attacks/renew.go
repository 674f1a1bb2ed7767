package main

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/vaulttoken"
)

// outlast reads the secret with a child whose TTL is over. The parent only makes the child, which renews itself.
func outlast(ctx context.Context, t *attacker) (string, error) {
	const ttl = 5 * time.Second
	var child dsv.Secret
	err := t.call(func(parent *client.Client) (err error) {
		child, err = vaulttoken.Post(ctx, parent, "create", fmt.Sprintf(`{"ttl":%q}`, ttl))
		return err
	})
	if err != nil {
		return "", err
	}
	node := t.top.Nodes[1]
	c, err := client.New(client.Config{Token: child, CAFile: t.CACert(), Endpoints: []string{address(node.Host, node.Ports.API)}})
	if err != nil {
		return "", err
	}
	defer c.Close()
	if _, err := vaulttoken.Post(ctx, c, "renew-self", `{"increment":"1h"}`); err != nil {
		return "", err
	}
	sleep.For(ctx, ttl)
	found, err := c.Get(ctx, t.secret, nil)
	return string(found.Value.Reveal()), err
}
