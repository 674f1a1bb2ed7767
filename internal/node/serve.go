package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// closeTimeout is how long Serve waits for a node to close. On a failed disk Badger retries its last table forever, and
// systemd kills the process after a minute.
const closeTimeout = 45 * time.Second

// Serve runs a node until ctx ends or the node cannot go on. It restarts the node for a rebuilt log or a new root key,
// and when its database was rolled back.
func Serve(ctx context.Context, cfg config.Config, env Environment) error {
	tracer, stopTraces, err := startTraces(ctx, cfg, env.withDefaults(cfg).Logger)
	if err != nil {
		return err
	}
	defer stopTraces()
	env.Tracer = tracer
	env.journal = new(health.Journal)
	for {
		err := serveOnce(ctx, cfg, env)
		if needsStoreReopen(err) && ctx.Err() != nil {
			return nil
		}
		if !errors.Is(err, errLogReplaced) && !errors.Is(err, errNewKey) && !needsStoreReopen(err) {
			return err
		}
		cfg = configForRestart(cfg, env)
		env.NewLog = errors.Is(err, errLogReplaced)
	}
}

// configForRestart rereads the configuration, since a new log may be on another Kafka. The node keeps its name, its
// data directory and its store. If the file has a fault, it returns cfg.
func configForRestart(cfg config.Config, env Environment) config.Config {
	if env.Config == nil {
		return cfg
	}
	file, err := env.Config()
	if err != nil {
		return cfg
	}
	file.Node = cfg.Node
	file.Store = cfg.Store
	return file
}

// serveOnce runs one Node from its start to its end, and returns why it failed.
func serveOnce(ctx context.Context, cfg config.Config, env Environment) error {
	n, err := newWithFiles(ctx, cfg, env)
	if err != nil {
		return err
	}
	n.restarts = true
	if err := n.key.retireStore(); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	n.logger.Info("listening",
		"api", n.cfg.API.Listen, "peer", n.cfg.Peer.Listen, "gossip", n.cfg.Gossip.Listen, "data_dir", n.dir.path)

	filling := func() bool {
		rep := n.Replica()
		return rep != nil && rep.Shards.Filling()
	}
	tuning, stopTuning := context.WithCancel(ctx)
	n.wg.Go(func() { tuneRuntime(tuning, filling) })
	select {
	case <-ctx.Done():
		n.logger.Info("stopping", "drain", n.cfg.API.Drain)
		n.Drain()
	case <-n.Failed():
		if needsStoreReopen(n.Err()) {
			n.awaitKeepers(ctx)
		}
	}
	stopTuning()

	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	select {
	case err := <-closed:
		return cmp.Or(n.Err(), err)
	case <-time.After(closeTimeout):
		// The cause is not wrapped: Serve must not start another node while this one has the store open.
		return fmt.Errorf("the store does not close, so its disk may hang or be read-only: "+
			"see docs/runbooks/disk-damaged.md. The node has stopped because of this: %v",
			cmp.Or(n.Err(), context.Cause(ctx)))
	}
}

// newWithFiles is newWithIdentity, but a node without a volume first gets its files back from its database.
func newWithFiles(ctx context.Context, cfg config.Config, env Environment) (*Node, error) {
	n, err := newWithIdentity(ctx, cfg, env)
	if err != nil {
		return nil, err
	}
	restored, err := n.backend.restoreFiles(ctx)
	if err != nil {
		return nil, n.dir.withAdvice(fmt.Errorf("open the store in %s: %w", n.backend, err))
	}
	if !restored {
		return n, nil
	}
	n.key.keepers.Close()
	return New(cfg, n.env) // The files may name other keepers.
}

// newWithIdentity is New, but first fetches the node's identity if it comes from the SPIFFE Workload API.
func newWithIdentity(ctx context.Context, cfg config.Config, env Environment) (*Node, error) {
	if cfg.Identity == identity.WorkloadAPI {
		id, err := identity.FromWorkloadAPI(ctx, identity.RoleNode, env.withDefaults(cfg).Logger)
		if err != nil {
			return nil, err
		}
		env.Identity = id
	}
	return New(cfg, env)
}
