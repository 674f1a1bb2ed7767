package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

func (d *demo) restart(ctx context.Context) error {
	d.c.Node(d.down[1]).Use(d.pausedBin)
	defer d.c.Node(d.down[1]).Use(d.bin)
	d.Note("%s runs a build without background repair, for the next step", d.c.NodeID(d.down[1]))
	for _, i := range d.down {
		if err := d.c.Node(i).Start(); err != nil {
			return err
		}
	}
	for _, i := range d.down {
		if err := d.c.WaitReady(ctx, i); err != nil {
			return err
		}
	}
	return cluster.Retry(ctx, 10*time.Second, func() error {
		s, err := d.cl.Status(ctx)
		if err == nil && s.Reachable != d.c.Nodes() {
			err = fmt.Errorf("%d nodes answer: %s", s.Reachable, strings.Join(s.Why, "; "))
		}
		return err
	})
}

func (d *demo) member(ctx context.Context, id dsv.NodeID) (dsv.MemberStatus, error) {
	s, err := d.cl.Status(ctx)
	if err != nil {
		return dsv.MemberStatus{}, err
	}
	for _, m := range s.Members {
		if dsv.NodeID(m.Node) == id {
			return m, nil
		}
	}
	return dsv.MemberStatus{}, fmt.Errorf("status names no %s", id)
}

// steady is a member with nothing under way: a repair that has just switched a
// version may still hold the shard before it.
func (d *demo) steady(ctx context.Context, id dsv.NodeID) (m dsv.MemberStatus, err error) {
	var last int64 = -1
	err = cluster.Retry(ctx, 20*time.Second, func() error {
		if m, err = d.member(ctx, id); err != nil {
			return err
		}
		same := m.Shards == last
		last = m.Shards
		if !same || m.Holes != 0 || m.Staged != 0 {
			return fmt.Errorf("%d shards, %d holes, %d staged", m.Shards, m.Holes, m.Staged)
		}
		return nil
	})
	return m, err
}

func (d *demo) wipe(ctx context.Context) error {
	i := d.down[1] // It comes back with the ordinary build.
	// Every node holds a shard of each version, and this one may lack some that nobody has read.
	want, err := d.steady(ctx, d.c.NodeID(d.up))
	if err != nil {
		return err
	}
	if err := d.c.Node(i).Kill(); err != nil {
		return err
	}
	if err := os.RemoveAll(d.c.DataDir(i)); err != nil {
		return err
	}
	if err := d.c.Node(i).Start(); err != nil {
		return err
	}
	if err := d.c.WaitReady(ctx, i); err != nil {
		return err
	}
	var full dsv.MemberStatus
	err = cluster.Retry(ctx, 30*time.Second, func() (err error) {
		full, err = d.member(ctx, d.c.NodeID(i))
		if err == nil && (full.Holes != 0 || full.Shards != want.Shards) {
			err = fmt.Errorf("%d shards and %d holes", full.Shards, full.Holes)
		}
		return err
	})
	d.Note("%s has all %d shards again, and %d holes", d.c.NodeID(i), full.Shards, full.Holes)
	return err
}

func (d *demo) keeper(ctx context.Context) error {
	if err := d.c.Keeper(0).Kill(); err != nil {
		return err
	}
	if err := d.c.Keeper(0).Start(); err != nil {
		return err
	}
	n := 0
	for i := range d.c.Nodes() {
		cl, err := d.c.Client(i)
		if err != nil {
			return err
		}
		err = cluster.Retry(ctx, 20*time.Second, func() error {
			s, err := cl.Status(ctx)
			if err != nil {
				return err
			}
			for _, k := range s.Keepers {
				if !k.Reachable || !k.Holds {
					return fmt.Errorf("%s sees keeper %s: reachable %v, holds %v", d.c.NodeID(i), k.Keeper, k.Reachable, k.Holds)
				}
				n++
			}
			return nil
		})
		cl.Close()
		if err != nil {
			return err
		}
	}
	d.Note("%d shares are held", n)
	return nil
}
