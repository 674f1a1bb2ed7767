package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// stores: every node moves from Badger to another driver and back, so no shard stays where it was written.
func (d *drill) stores() {
	d.Step("etcd, PostgreSQL and MariaDB are up", d.startDatabases)
	d.Step("nine processes are up, with all nodes on Badger", d.start)
	d.Step("secrets are stored", d.store(enough))
	mix := []string{config.Postgres, config.MySQL, config.Etcd, config.SQLite, config.Memory}
	for i, driver := range mix {
		step := fmt.Sprintf("under load, n%d moves to %s", i+1, driver)
		if driver != config.Etcd {
			d.Step(step, d.underLoad(d.moveStore(i, driver), d.hasMoved(i, driver)))
			continue
		}
		d.Step(step+", and is killed half-way", d.underLoad(d.moveStore(i, driver), d.killFilling(i), d.hasMoved(i, driver)))
	}
	d.Step("status warns of the node in memory", d.statusSays("all shards of n5, whose store.driver is memory"))
	d.Step("all nodes are healthy", d.healthy)
	d.Step("n4 and n5 are off, and every secret is read from the three servers", d.readThree)
	for i := range mix {
		d.Step(fmt.Sprintf("under load, n%d moves back to Badger", i+1),
			d.underLoad(d.moveStore(i, config.Badger), d.hasMoved(i, config.Badger)))
	}
	for i, driver := range mix[:3] {
		d.Step(fmt.Sprintf("n%d has deleted its rows on %s", i+1, driver), d.hasLeft(i, driver))
	}
	d.Step("the servers are off, and all nodes are healthy", func(ctx context.Context) error {
		for _, server := range d.servers {
			server.Kill()
		}
		return d.healthy(ctx)
	})
}

// action is what a step does.
type action = func(context.Context) error

func (d *drill) startDatabases(ctx context.Context) error {
	d.servers = map[string]*servers.Server{}
	for _, driver := range servers.Drivers {
		server, err := servers.Start(ctx, driver, "")
		if err != nil {
			return err
		}
		d.servers[driver] = server
	}
	return nil
}

// underLoad does some actions while secrets are written and read.
func (d *drill) underLoad(actions ...action) action {
	return func(ctx context.Context) error {
		before := d.acknowledged()
		longest := d.longest(ctx, func(ctx context.Context) error {
			sleep.For(ctx, 20*time.Millisecond)
			cl := d.clients[d.acknowledged()%len(d.clients)]
			path, _ := d.anyOne()
			_, err := cl.Get(ctx, path, nil)
			return errors.Join(err, d.create(ctx, cl))
		})
		defer func() {
			wait := longest()
			d.Note("%d more secrets, and the longest wait was %v", d.acknowledged()-before, wait)
		}()
		for _, do := range actions {
			if err := do(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// moveStore restarts a node with another driver, as soon as it may stop.
func (d *drill) moveStore(i int, driver string) action {
	return func(ctx context.Context) error {
		if err := d.mayStop(ctx, i); err != nil {
			return err
		}
		return errors.Join(d.c.Node(i).Stop(), d.servers[driver].Assign(d.c, i), d.c.Node(i).Start())
	}
}

// awaitMember waits until what another node says of node i is as wanted.
func (d *drill) awaitMember(ctx context.Context, i int, wanted func(dsv.MemberStatus) bool) error {
	return cluster.Retry(ctx, 2*time.Minute, func() error {
		status, err := d.nodes[(i+1)%len(d.nodes)].Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range status.Members {
			if m.Node == d.c.NodeID(i) && wanted(m) {
				return nil
			}
		}
		return fmt.Errorf("status says %s: %q", status.State, status.Why)
	})
}

// killFilling kills a node while it repairs its shards, and starts it again.
func (d *drill) killFilling(i int) action {
	return func(ctx context.Context) error {
		err := d.awaitMember(ctx, i, func(m dsv.MemberStatus) bool { return m.Shards > 0 && m.Holes > 0 })
		return errors.Join(err, d.c.Node(i).Kill(), d.c.Node(i).Start())
	}
}

// hasMoved waits until a node has all its shards with a driver, and has deleted its earlier store.
func (d *drill) hasMoved(i int, driver string) action {
	earlier := "store"
	if driver == config.Badger || driver == config.Memory {
		earlier = "sqlite"
	}
	return func(ctx context.Context) error {
		err := d.awaitMember(ctx, i, func(m dsv.MemberStatus) bool {
			_, err := os.Stat(filepath.Join(d.c.DataDir(i), earlier))
			return m.Whole && m.Store == driver && errors.Is(err, os.ErrNotExist)
		})
		if err != nil || driver != config.Memory {
			return err
		}
		// A node in memory leaves its earlier store to the operator.
		old := filepath.Join(d.c.DataDir(i), "store")
		return os.Rename(old, old+".old")
	}
}

// hasLeft waits until the namespace of a node on a server has nothing but its head.
func (d *drill) hasLeft(i int, driver string) action {
	return func(ctx context.Context) error {
		db, err := d.servers[driver].Connect(ctx, fmt.Sprintf("dsv_%s_%s", d.c.Topology().Cluster.Name, d.c.NodeID(i)))
		if err != nil {
			return err
		}
		defer db.Close()
		return cluster.Retry(ctx, time.Minute, func() error {
			snapshot, err := db.Snapshot(ctx)
			if err != nil {
				return err
			}
			defer snapshot.Close()
			rows, err := snapshot.Count(ctx, []byte("a"), []byte("z"))
			if err == nil && rows != 1 {
				return fmt.Errorf("it has %d rows", rows)
			}
			return err
		})
	}
}

// longest does f again and again until the function that it returns is called. That returns the longest
// time without a success.
func (d *drill) longest(ctx context.Context, f func(context.Context) error) func() time.Duration {
	ctx, stop := context.WithCancel(ctx)
	most := make(chan time.Duration)
	go func() {
		var gap time.Duration
		for last := time.Now(); ctx.Err() == nil; {
			if f(ctx) == nil {
				gap, last = max(gap, time.Since(last)), time.Now()
			}
		}
		most <- gap
	}()
	return func() time.Duration {
		stop()
		return (<-most).Round(time.Millisecond)
	}
}

// anyOne returns one of the secrets that are acknowledged.
func (d *drill) anyOne() (dsv.Path, string) {
	for p, value := range d.ledger.Values() {
		return p, value
	}
	return dsv.Path{}, ""
}
