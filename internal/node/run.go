package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/dsvault/dsv/internal/identity"
)

// gcPercent lets the heap grow to four times the live data before it is collected. The heap
// of a node is small, and this saves processor time. GOGC overrides it.
const gcPercent = 300

// Serve runs a node until ctx ends or the node cannot go on.
func Serve(ctx context.Context, cfg Config, world World) error {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	err := serve(ctx, cfg, world, false)
	for errors.Is(err, errNewLog) || errors.Is(err, errNewKey) {
		if world.Config != nil { // the new log may be on another Kafka
			if file, bad := world.Config(); bad == nil {
				cfg = file
			}
		}
		err = serve(ctx, cfg, world, errors.Is(err, errNewLog))
	}
	return err
}

func serve(ctx context.Context, cfg Config, world World, newLog bool) error {
	n, err := newWithIdentity(ctx, cfg, world)
	if err != nil {
		return err
	}
	n.restarts, n.newLogThere = true, newLog
	if err := n.retire(); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	n.log.Info("listening", "api", n.cfg.API.Listen, "peer", n.cfg.Peer.Listen, "gossip", n.cfg.Gossip.Listen, "data_dir", n.cfg.Node.DataDir)
	select {
	case <-ctx.Done():
		n.log.Info("stopping", "drain", n.cfg.API.Drain)
		n.Drain()
	case <-n.Failed():
	}
	if err := n.Close(); err != nil && n.Err() == nil {
		return err
	}
	return n.Err()
}

// newWithIdentity is New with an identity of the SPIFFE Workload API, if that is where it comes
// from.
func newWithIdentity(ctx context.Context, cfg Config, world World) (*Node, error) {
	if cfg.Identity == workloadAPI {
		var err error
		if world.Identity, err = identity.FromWorkloadAPI(ctx, identity.RoleNode, world.withDefaults(cfg).Logger); err != nil {
			return nil, err
		}
	}
	return New(cfg, world)
}
