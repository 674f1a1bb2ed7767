package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// enough secrets must be acknowledged in a drill.
const enough = 1000

// writers write at the same time, and as many readers read.
const writers = 16

// acknowledged returns the number of writes that the cluster has acknowledged.
func (d *drill) acknowledged() int { return d.ledger.Count(ledger.Acknowledged) }

// start makes the cluster and its clients.
func (d *drill) start(ctx context.Context) (err error) {
	if d.c, err = cluster.Start(ctx, d.options); err != nil || len(d.options.Restore) > 0 {
		return err
	}
	return d.connect()
}

// connect makes the clients.
func (d *drill) connect() error {
	for _, cl := range slices.Concat(d.clients, d.nodes) {
		cl.Close()
	}
	d.clients, d.nodes = nil, nil
	n := d.c.Nodes()
	for i := range n {
		order := make([]int, n)
		for j := range order {
			order[j] = (i + j) % n
		}
		cl, err1 := d.c.Client(order...)
		alone, err2 := d.c.Client(i)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		d.clients, d.nodes = append(d.clients, cl), append(d.nodes, alone)
	}
	return nil
}

// ctl runs dsvctl with nothing but its arguments, and returns what it prints.
func (d *drill) ctl(ctx context.Context, args ...string) ([]byte, error) {
	cmd := d.c.Ctl(ctx, args...)
	cmd.Env = nil
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("dsvctl %s: %w: %s%s", args[0], err, &said, out)
	}
	return out, err
}

// create stores a new secret, and records the answer in the ledger.
func (d *drill) create(ctx context.Context, cl *client.Client) error {
	return d.createIn(ctx, cl, "drill/"+strings.ToLower(rand.Text()[:1]))
}

// createIn is create in a given namespace.
func (d *drill) createIn(ctx context.Context, cl *client.Client, namespace string) error {
	name, value := rand.Text(), rand.Text()
	p, err := dsv.ParsePath(namespace, name)
	if err != nil {
		return err
	}
	return d.ledger.Write(ctx, cl.Create, p, value).Err
}

// write stores secrets through all nodes until so many more are acknowledged. It
// ends at the first refusal.
func (d *drill) write(ctx context.Context, more int) error {
	until := d.acknowledged() + more
	errs := make([]error, cmp.Or(d.writers, writers))
	var wg sync.WaitGroup
	for w := range errs {
		wg.Go(func() {
			for errs[w] == nil && d.acknowledged() < until {
				errs[w] = d.create(ctx, d.clients[w%len(d.clients)])
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// store is a step: so many more secrets are acknowledged.
func (d *drill) store(more int) func(context.Context) error {
	return func(ctx context.Context) error {
		d.Note("%d", more)
		return d.write(ctx, more)
	}
}

// compare reads every acknowledged secret through some clients. It returns how many
// are not there as they were written, and one example.
func (d *drill) compare(ctx context.Context, through []*client.Client) (lost int, example error) {
	paths := make(chan dsv.Path)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for p := range paths {
				if err := d.ledger.Read(ctx, through[w%len(through)], p); err != nil {
					mu.Lock()
					lost, example = lost+1, err
					mu.Unlock()
				}
			}
		})
	}
	for p := range d.ledger.Values() {
		paths <- p
	}
	close(paths)
	wg.Wait()
	return lost, example
}

// checkLedger checks all writes, also the refused ones, and returns the number of secrets that fail.
func (d *drill) checkLedger(ctx context.Context) (int, error) {
	// A cluster whose log was rebuilt does not know the operations of the old one.
	report, err := ledger.Check(ctx, &d.ledger, d.nodes, ledger.Options{OneNode: true, NoOperations: true})
	return report.Failed, err
}

// readAll is a step: every secret is read.
func (d *drill) readAll(ctx context.Context) error {
	count := d.acknowledged()
	began := time.Now()
	lost, err := d.compare(ctx, d.clients)
	if err != nil {
		return fmt.Errorf("%d of %d are not read: %w", lost, count, err)
	}
	d.Note("%d in %v", count, time.Since(began).Round(time.Millisecond))
	return nil
}

// refused is a step: a write is refused with this code, and a reason.
func (d *drill) refused(code dsv.Code) func(context.Context) error {
	return func(ctx context.Context) error {
		return cluster.Retry(ctx, 30*time.Second, func() error {
			soon, cancel := context.WithTimeout(ctx, 3*time.Second) // or the client tries on
			defer cancel()
			err := d.create(soon, d.clients[0])
			if err == nil || dsv.CodeOf(err) != code {
				return fmt.Errorf("the answer is %v", err)
			}
			e := dsv.AsError(err)
			d.Note("%d %s: %s", e.Kind.Status(), e.Code, e.Detail)
			return nil
		})
	}
}

// healthy is a step: every node says that all is well, and every keeper holds
// its share.
func (d *drill) healthy(ctx context.Context) error {
	for _, cl := range d.nodes {
		since := time.Now()
		if err := cluster.Retry(ctx, time.Minute+longer(), func() error {
			s, err := cl.Status(ctx)
			if err != nil {
				return err
			}
			if s.State != dsv.Healthy {
				return fmt.Errorf("%s says %s: %q", s.Node, s.State, s.Why)
			}
			for _, k := range s.Keepers {
				if !k.Holds || !k.LastSeen.After(since) {
					return fmt.Errorf("%s does not hold the share of %s: %s", k.Keeper, s.Node, k.Problem)
				}
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
