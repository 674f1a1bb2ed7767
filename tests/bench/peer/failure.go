package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// fault is what happens to a node.
type fault int

const (
	noFault fault = iota
	kill          // SIGKILL: its connections break at once
	pause         // SIGSTOP: its connections stand, and nothing is answered
)

const (
	beforeFault = time.Second           // of load, in which clients connect
	thinkTime   = 20 * time.Millisecond // between two calls of a client
)

// failover makes a node of one system fail.
type failover interface {
	// newClient returns a client that knows all addresses.
	newClient() (failoverClient, error)
	// inject hits the node that new clients ask first. heal returns when the cluster is healthy again.
	inject(f fault) (heal func(context.Context) error, err error)
}

// failoverClient repeats a call until a node has answered it.
type failoverClient interface {
	get(ctx context.Context, path string) error
	put(ctx context.Context, path string) error
	close()
}

// pauses has, for each turn, the longest time in ms that any client has waited for one call.
type pauses struct{ reads, writes []float64 }

// compareFailures measures and prints the rows that have a fault.
func compareFailures(ctx context.Context, w io.Writer, o options, systems []*system) error {
	for _, r := range o.rows {
		if r.fault == noFault {
			continue
		}
		fmt.Fprintf(w, "\n%s: longest pause, ms\treads (range)\twrites (range)\n", r.name)
		all := make([]pauses, len(systems))
		for i, s := range systems {
			step("measuring %s of %s", r.name, s.name)
			for range o.pairs {
				if err := s.failOnce(ctx, o, r, &all[i]); err != nil {
					return fmt.Errorf("%s: %s: %w", r.name, s.name, err)
				}
			}
			fmt.Fprintf(w, "%s\t%s\t%s\n", s.name, withRange(all[i].reads), withRange(all[i].writes))
		}
		if len(systems) == 2 {
			reads := median(all[0].reads) / median(all[1].reads)
			writes := median(all[0].writes) / median(all[1].writes)
			fmt.Fprintf(w, "ratio\t%.3f\t%.3f\n", reads, writes)
		}
		times, err := dsvFailover{systems[0]}.timeGets(ctx, r.fault)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		fmt.Fprintf(w, "dsvctl secret get\t%s\t\n", withRange(times))
	}
	return nil
}

func withRange(figures []float64) string {
	return fmt.Sprintf("%.0f (%.0f to %.0f)", median(figures), slices.Min(figures), slices.Max(figures))
}

// failOnce adds one turn to p. Half of the clients read and half create, all over many namespaces.
// The node comes back only after the last call has been answered.
func (s *system) failOnce(ctx context.Context, o options, r row, p *pauses) error {
	if err := s.fill(ctx, o.keys); err != nil {
		return err
	}
	s.settle(10 * time.Second)
	faultAt := time.Now().Add(beforeFault)
	readers := r.clients / 2
	longest := make([]time.Duration, r.clients)
	group, loadCtx := errgroup.WithContext(ctx)
	for i := range r.clients {
		group.Go(func() (err error) {
			longest[i], err = s.longestCall(loadCtx, i < readers, faultAt, o.outage)
			return err
		})
	}
	time.Sleep(beforeFault)
	heal, err := s.failover.inject(r.fault)
	if err := cmp.Or(err, group.Wait()); err != nil {
		return err
	}
	p.reads = append(p.reads, slices.Max(longest[:readers]).Seconds()*1e3)
	p.writes = append(p.writes, slices.Max(longest[readers:]).Seconds()*1e3)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return heal(ctx)
}

// longestCall runs one client through an outage. Calls that end before it do not count.
func (s *system) longestCall(ctx context.Context, reads bool, faultAt time.Time, outage time.Duration) (longest time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, outage+2*time.Minute)
	defer cancel()
	c, err := s.failover.newClient()
	if err != nil {
		return 0, err
	}
	defer c.close()
	for time.Since(faultAt) < outage && sleep.For(ctx, thinkTime) {
		began := time.Now()
		if reads {
			err = c.get(ctx, storedPath(rand.IntN(s.readable)))
		} else {
			err = c.put(ctx, s.newPath(manyNamespaces))
		}
		if err != nil {
			return 0, err
		}
		if time.Now().After(faultAt) {
			longest = max(longest, time.Since(began))
		}
	}
	return longest, ctx.Err()
}
