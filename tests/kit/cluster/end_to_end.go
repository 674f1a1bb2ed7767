package cluster

import (
	"context"
	"crypto/rand"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
)

// EndToEnd returns the configuration of a client with the newest fingerprint, and a new end-to-end token that has
// all rights.
func (c *Cluster) EndToEnd(ctx context.Context) (client.Config, error) {
	gateway, err := c.Client()
	if err != nil {
		return client.Config{}, err
	}
	defer gateway.Close()
	request := auth.TokenRequest{Name: rand.Text(), Prefixes: []string{""}, Verbs: auth.AllVerbs.Names(), EndToEnd: true}
	token, err := c.Issue(ctx, gateway, request)
	if err != nil {
		return client.Config{}, err
	}
	fingerprint, err := c.Fingerprint()
	return client.Config{Endpoints: c.Endpoints(), Token: token.EndToEndText(), Fingerprint: fingerprint}, err
}
