package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
)

// Serve runs a node until ctx ends or the node cannot go on.
func Serve(ctx context.Context, cfg config.Config, world World) error {
	err := serve(ctx, cfg, world)
	for errors.Is(err, errNewLog) || errors.Is(err, errNewKey) {
		if world.Config != nil { // the new log may be on another Kafka
			if file, bad := world.Config(); bad == nil {
				file.Node = cfg.Node // but the store is where it was
				cfg = file
			}
		}
		world.NewLog = errors.Is(err, errNewLog)
		err = serve(ctx, cfg, world)
	}
	return err
}

func serve(ctx context.Context, cfg config.Config, world World) error {
	n, err := newWithIdentity(ctx, cfg, world)
	if err != nil {
		return err
	}
	n.restarts = true
	if err := n.retire(); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	n.log.Info("listening", "api", n.cfg.API.Listen, "peer", n.cfg.Peer.Listen, "gossip", n.cfg.Gossip.Listen, "data_dir", n.cfg.Node.DataDir)
	pacing, stop := context.WithCancel(ctx)
	n.wg.Go(func() { n.paceRuntime(pacing) })
	select {
	case <-ctx.Done():
		n.log.Info("stopping", "drain", n.cfg.API.Drain)
		n.Drain()
	case <-n.Failed():
	}
	stop()
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	select {
	case err = <-closed:
		return cmp.Or(n.Err(), err)
	case <-time.After(45 * time.Second): // Badger tries for ever to write its last table; systemd waits a minute
		return fmt.Errorf("the store does not close, so its disk may hang or be read-only: see \"A damaged disk\" in docs/OPERATIONS.md. The node has stopped because of this: %v", cmp.Or(n.Err(), context.Cause(ctx)))
	}
}

// newWithIdentity is New with an identity of the SPIFFE Workload API, if that is where it comes
// from.
func newWithIdentity(ctx context.Context, cfg config.Config, world World) (*Node, error) {
	if cfg.Identity == config.WorkloadAPI {
		var err error
		if world.Identity, err = identity.FromWorkloadAPI(ctx, identity.RoleNode, world.withDefaults(cfg).Logger); err != nil {
			return nil, err
		}
	}
	return New(cfg, world)
}
