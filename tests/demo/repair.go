package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/overlay"
)

// unreadFor is how long the shard must stay missing before the read. The repair loop has several turns in that time.
const unreadFor = 3 * time.Second

// buildPaused builds the programs once more, without background repair.
func (d *demo) buildPaused(ctx context.Context) error {
	d.pausedBin = filepath.Join(d.dir, "bin-paused")
	return overlay.BuildAttached(ctx, d.pausedBin, "tests/demo/noscan")
}

// shardLine tells who holds what of the newest version. It fails unless so many shards are good, and the rest missing.
func (d *demo) shardLine(ctx context.Context, good int) (string, error) {
	s, err := d.cl.Shards(ctx, d.path)
	if err != nil {
		return "", err
	}
	var parts []string
	states := map[string]int{}
	for _, h := range s.Versions[len(s.Versions)-1].Holders {
		parts = append(parts, string(h.Node)+" "+h.State)
		states[h.State]++
	}
	line := strings.Join(parts, ", ")
	if states["good"] != good || states["missing"] != len(parts)-good {
		return "", fmt.Errorf("want %d good shards, have: %s", good, line)
	}
	return line, nil
}

func (d *demo) awaitShards(ctx context.Context, limit time.Duration, good int) (line string, err error) {
	err = cluster.Retry(ctx, limit, func() error {
		line, err = d.shardLine(ctx, good)
		return err
	})
	return line, err
}

func (d *demo) repair(ctx context.Context) error {
	gateway, err := d.c.Client(d.up)
	if err != nil {
		return err
	}
	defer gateway.Close()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(unreadFor):
	}
	before, err := d.awaitShards(ctx, 10*time.Second, 4)
	if err != nil {
		return fmt.Errorf("before the read: %w", err)
	}

	// The gateway learns from a poll who lacks shards. If a busy machine lets that poll time out, a later read repairs.
	var found dsv.Found
	var after string
	reads := 0
	err = cluster.Retry(ctx, 15*time.Second, func() error {
		reads++
		if found, err = gateway.Get(ctx, d.path, nil); err != nil {
			return err
		}
		after, err = d.awaitShards(ctx, 3*time.Second, 5)
		return err
	})
	if err != nil {
		return fmt.Errorf("%d reads have repaired nothing: %w", reads, err)
	}
	const indent = "\n             "
	d.Note(indent+"unread for %v: %s"+indent+"after read %d through %s: %s", unreadFor, before, reads, d.c.NodeID(d.up), after)
	return d.unchanged(ctx, gateway, found)
}

func (d *demo) unchanged(ctx context.Context, gateway *client.Client, before dsv.Found) error {
	now, err := gateway.Get(ctx, d.path, nil)
	if err != nil {
		return err
	}
	sameVersion := before.Version == 3 && now.Version == 3 && now.ValidFrom.Equal(before.ValidFrom.Time)
	if !sameVersion || now.Author != before.Author || !now.Value.Equal(before.Value) {
		return fmt.Errorf("the repair changed more than shards: %d %v %s", now.Version, now.ValidFrom, now.Author)
	}
	return nil
}
