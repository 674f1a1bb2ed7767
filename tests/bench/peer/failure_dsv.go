package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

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

// timeGets returns the times in ms of several runs of dsvctl, right after the first node has failed.
func (s dsvFailover) timeGets(ctx context.Context, f fault) (times []float64, _ error) {
	const runs = 11
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	p, err := nativePath(storedPath(0))
	if err != nil {
		return nil, err
	}
	s.settle(10 * time.Second)
	heal, err := s.inject(f)
	if err != nil {
		return nil, err
	}
	for range runs {
		start := time.Now()
		out, err := s.cluster.Ctl(ctx, "secret", "get", p.String()).CombinedOutput()
		times = append(times, time.Since(start).Seconds()*1e3)
		if err := cmp.Or(err, checkStored(storedPath(0), out)); err != nil {
			return nil, fmt.Errorf("dsvctl secret get: %w\n%s", err, out)
		}
	}
	return times, heal(ctx)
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
