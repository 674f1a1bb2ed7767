package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// hotSecrets is so small that writers share secrets. A write that took effect twice then leaves an extra version.
const hotSecrets = 4

// hotLoad is a steadyLoad that reads the secrets which it writes. Each call has the client's default timeout, and stop
// lets it finish.
type hotLoad struct {
	steadyLoad
	d               *drill
	paths           []dsv.Path
	gatewayTimeouts atomic.Int64 // that amidWrites has seen
}

func (d *drill) startHotLoad(ctx context.Context, rest time.Duration) (*hotLoad, error) {
	l := &hotLoad{d: d}
	for i := range hotSecrets {
		p, err := dsv.ParsePath("drill/hot", fmt.Sprint("K", i))
		if err != nil {
			return nil, err
		}
		l.paths = append(l.paths, p)
		if err := l.put(ctx, d.clients[0], i); err != nil {
			return nil, err
		}
	}
	var running context.Context
	running, l.cancel = context.WithCancel(ctx)
	l.reads.done = make([]int, len(d.clients))
	l.writes.done = make([]int, len(d.clients))
	for worker, cl := range d.clients {
		read := func(_ context.Context, turn int) error { return d.ledger.Read(ctx, cl, l.paths[turn%hotSecrets]) }
		write := func(_ context.Context, turn int) error { return l.put(ctx, cl, turn) }
		l.workers.Go(func() { l.reads.work(running, worker, rest, read) })
		l.workers.Go(func() { l.writes.work(running, worker, rest, write) })
	}
	return l, nil
}

func (l *hotLoad) put(ctx context.Context, cl *client.Client, turn int) error {
	return l.d.ledger.Write(ctx, cl.Put, l.paths[turn%hotSecrets], rand.Text()).Err
}

// amidWrites begins a fault while one more client writes without a rest, so that the fault meets a write in flight.
// That client uses the nodes whose machines have no broker.
func (l *hotLoad) amidWrites(ctx context.Context, fault func() error) error {
	c := l.d.c
	transport := &http.Transport{TLSClientConfig: c.Roots()}
	defer transport.CloseIdleConnections()
	cl, err := client.New(client.Config{
		Endpoints:  c.Endpoints()[brokers:],
		TokenFile:  c.Layout().Token(),
		HTTPClient: &http.Client{Transport: timeoutCounter{transport, &l.gatewayTimeouts}},
	})
	if err != nil {
		return err
	}
	defer cl.Close()
	write := func() {
		began := time.Now()
		err := l.put(ctx, cl, 0)
		l.writes.record(0, time.Since(began), err)
	}
	write()
	var begun atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for !begun.Load() {
			write()
		}
		write()
	})
	err = fault()
	begun.Store(true)
	writer.Wait()
	return err
}

// timeoutCounter counts the responses with the status 504.
type timeoutCounter struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (t timeoutCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err == nil && resp.StatusCode == http.StatusGatewayTimeout {
		t.count.Add(1)
	}
	return resp, err
}
