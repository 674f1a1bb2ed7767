package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// dsvFailover hits the first node. The broker stays up.
type dsvFailover struct{ *system }

func (s dsvFailover) inject(f fault) (heal func(context.Context) error, err error) {
	node := s.cluster.Node(0)
	fail, revive := node.Kill, node.Start
	if f == pause {
		fail, revive = node.Pause, node.Resume
	}
	heal = func(ctx context.Context) error {
		if err := revive(); err != nil {
			return err
		}
		s.nodes[0] = node.PID()
		return s.cluster.WaitAll(ctx)
	}
	return heal, fail()
}

func (s dsvFailover) newClient() (failoverClient, error) {
	api, err := s.cluster.Client()
	return dsvClient{api}, err
}

// dsvClient is the Go client of this tree with its defaults, whichever build the nodes run.
type dsvClient struct{ api *client.Client }

func (c dsvClient) close() { c.api.Close() }

func (c dsvClient) get(ctx context.Context, path string) error {
	p, err := nativePath(path)
	if err != nil {
		return err
	}
	found, err := c.api.Get(ctx, p, nil)
	if err != nil {
		return err
	}
	return checkStored(path, found.Value.Reveal())
}

// put creates the secret, so that a try that conflicts with another try of the same call ends the run.
func (c dsvClient) put(ctx context.Context, path string) error {
	p, err := nativePath(path)
	if err != nil {
		return err
	}
	written, err := c.api.Create(ctx, p, dsv.SecretOf(storedEntry(path)), nil)
	if err == nil && written.Version != 1 {
		return fmt.Errorf("%s was created as version %d", path, written.Version)
	}
	return err
}

func nativePath(path string) (dsv.Path, error) {
	folder, key, _ := strings.Cut(path, "/")
	return dsv.ParsePath("secret/"+folder, key)
}
