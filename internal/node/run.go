package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/sleep"
)

// paceRuntime fits Go's runtime to what the node does, unless GOGC or GOMAXPROCS say otherwise.
//
// A small heap may grow to four times its live data before it is collected, which saves processor time. While Badger
// merges tables it has hundreds of megabytes of buffers, and the heap may only grow by half. And while the node fills
// an empty disk, it leaves half of the processors to the other programs of its machine.
func (n *Node) paceRuntime(ctx context.Context) {
	live, procs := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(procs)
	for percent := 0; sleep.For(ctx, time.Second); {
		metrics.Read(live)
		if now := 50 * min(1+int(512<<20/(1+live[0].Value.Uint64())), 6); now != percent && os.Getenv("GOGC") == "" {
			percent = now
			debug.SetGCPercent(now)
		}
		if rep := n.Replica(); rep != nil && rep.Filling() && os.Getenv("GOMAXPROCS") == "" {
			runtime.GOMAXPROCS((procs + 1) / 2)
		} else {
			runtime.GOMAXPROCS(procs)
		}
	}
}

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

// keepersLook is how long Bootstrap asks for a root key that exists already.
const keepersLook = 5 * time.Second

// Bootstrap is the first start of a node: it makes the node's root key, gives every keeper
// its share and returns. It writes no file. Nothing changes if the node has a root key, so it
// may run before each start of `dsvnode serve`. It fails with
// dsv.ErrBootstrapKeeperUnreachable if it does not reach every keeper.
func Bootstrap(ctx context.Context, cfg config.Config, world World) error {
	n, err := newWithIdentity(ctx, cfg, world)
	if err != nil {
		return err
	}
	defer n.keepers.Close()
	opt, err := n.obtainOptions()
	if err != nil {
		return err
	}
	if opt.New() {
		root, _, err := n.keepers.Obtain(ctx, opt)
		if err == nil {
			root.Wipe()
		}
		return err
	}
	look, cancel := context.WithTimeout(ctx, keepersLook)
	defer cancel()
	root, _, err := n.keepers.Obtain(look, opt)
	switch {
	case err == nil:
		root.Wipe()
		n.log.Info("nothing to do: this node has a root key, and the keepers hold it")
	case ctx.Err() == nil && dsv.CodeOf(err) == dsv.CodeSealed:
		// No error: `dsvnode serve` must start, or people cannot unseal it.
		n.log.Warn("nothing was changed: this node has data under a root key that the keepers do not give back now. " +
			"`dsvnode serve` waits for them. If they have lost their shares, ask the people to unseal this node: `dsvctl unseal`")
		err = nil
	}
	return err
}

// BootstrapLimits reads how long a node without a root key tries to reach each keeper. Where
// a DSV_ variable is not set, the matching variable of SPIKE (github.com/spiffe/spike) is used.
func BootstrapLimits(env config.Env) (keeper.Limits, error) {
	f, l := &config.Faults{}, keeper.DefaultLimits
	read := func(names []string, parse func(string) bool, want string) {
		for _, name := range names {
			if v, ok := env(name); ok {
				if !parse(v) {
					f.Add(name, "%q must be %s", v, want)
				}
				return
			}
		}
	}
	read([]string{"DSV_BOOTSTRAP_KEEPER_TIMEOUT", "SPIKE_BOOTSTRAP_KEEPER_TIMEOUT"}, func(v string) (ok bool) {
		var err error
		l.Timeout, err = time.ParseDuration(v)
		return err == nil && l.Timeout >= 100*time.Millisecond && l.Timeout <= 24*time.Hour
	}, "a duration of 100ms to 24h, such as 30s")
	read([]string{"DSV_BOOTSTRAP_KEEPER_MAX_RETRIES", "SPIKE_BOOTSTRAP_KEEPER_MAX_RETRIES"}, func(v string) bool {
		var err error
		l.Attempts, err = strconv.Atoi(v)
		return err == nil && l.Attempts >= 1 && l.Attempts <= 100
	}, "a whole number of 1 to 100")
	return l, f.Err("environment", "")
}
