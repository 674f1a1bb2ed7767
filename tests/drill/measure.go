package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/auth"
)

// These two drills print figures for docs/PERFORMANCE.md. They judge no time: that needs a quiet machine.

// refill: a node starts with an empty disk, while a program reads.
func (d *drill) refill() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored in batches", func(ctx context.Context) error {
		err := d.batches(ctx)
		all := d.acked.count()
		for p := range d.acked.values { // in no order
			if len(d.acked.values) > 5*enough {
				delete(d.acked.values, p)
			}
		}
		d.Note("%d, of which %d are read from here on", all, d.acked.count())
		return err
	})
	d.Step("all nodes are healthy", d.healthy)
	d.Step("reads alone", d.readsBeside(idle))
	d.Step("reads while n3 starts with an empty disk, until it is whole", d.readsBeside(func(ctx context.Context) error {
		return cmp.Or(d.emptyDisk(ctx, 2), d.healthy(ctx))
	}))
	d.Step("reads alone", d.readsBeside(idle))
	d.Step("n4 and n5 are off, and the secrets are read", d.readThree)
	d.Step("all nodes are back, and healthy", d.healthy)
}

// flood: a stranger and the least token hold connections to n1, while a program reads through it.
func (d *drill) flood() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("reads alone", d.readsBeside(idle))
	from := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	addr := func() string { return strings.TrimPrefix(d.c.Endpoint(0), "https://") }
	for _, n := range []int{3000, 10_000} {
		d.Step(fmt.Sprintf("reads while a stranger opens %d connections", n), d.readsBeside(func(ctx context.Context) error {
			return hold(n, func() (net.Conn, error) { return from.DialContext(ctx, "tcp", addr()) })
		}))
	}
	d.Step("reads alone", d.readsBeside(idle))
	d.Step("reads while a token begins 1,100 requests that never end", d.readsBeside(func(ctx context.Context) error {
		least, err := d.c.Issue(ctx, d.nodes[0], auth.Request{Name: "least", Prefixes: []string{"other"}, Verbs: []string{"read"}})
		if err != nil {
			return err
		}
		return hold(1100, func() (net.Conn, error) {
			conn, err := tls.DialWithDialer(from, "tcp", addr(), d.c.Roots())
			if err == nil {
				_, err = fmt.Fprintf(conn, "POST /v1/ns/other/batch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: 1000000\r\n\r\n{", least.Text().Reveal())
			}
			return conn, err
		})
	}))
}

// hold opens n connections within some seconds, and keeps them a while.
func hold(n int, open func() (net.Conn, error)) error {
	pace := time.NewTicker(3 * time.Second / time.Duration(n))
	defer pace.Stop()
	for range n {
		<-pace.C
		conn, err := open()
		if err != nil {
			return err
		}
		defer conn.Close()
	}
	time.Sleep(4 * time.Second)
	return nil
}

func idle(context.Context) error {
	time.Sleep(8 * time.Second)
	return nil
}

// readsBeside is a step: one client reads through n1 until work ends, 200 times a second at most. No read may fail.
func (d *drill) readsBeside(work func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		paths, done := slices.Collect(maps.Keys(d.acked.values)), make(chan error, 1)
		go func() { done <- work(ctx) }()
		var took []time.Duration
		resident := 0
		for i := 0; i == 0 || len(done) == 0; i++ {
			began := time.Now()
			if _, err := d.nodes[0].Get(ctx, paths[i%len(paths)], nil); err != nil {
				return err
			}
			took = append(took, time.Since(began).Round(10*time.Microsecond))
			var size, pages int
			statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", d.c.Node(0).PID()))
			_, _ = fmt.Sscan(string(statm), &size, &pages)
			resident = max(resident, pages*os.Getpagesize())
			time.Sleep(5*time.Millisecond - time.Since(began))
		}
		slices.Sort(took)
		d.Note("p50 %v, p99 %v of %d; n1 took %d MiB at most", took[len(took)/2], took[len(took)*99/100], len(took), resident>>20)
		return <-done
	}
}
