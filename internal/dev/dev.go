package dev

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/setup"
)

// Options of a cluster in one process.
type Options struct {
	Dir       string // of the cluster; made by the first start
	Memory    bool   // keep everything in memory and write no file; Dir is not used
	FirstPort int    // of a block of ports on loopback; 0 takes free ones
	Logger    *slog.Logger
}

// Nodes and Keepers are how many of each a cluster of this package has.
const (
	Nodes   = 5
	Keepers = 3
)

// Cluster is a running cluster.
type Cluster struct {
	opt    Options
	lay    setup.Layout
	topo   setup.Topology
	broker *commitlog.Broker
	mem    *memory // nil with a directory

	mu      sync.Mutex
	nodes   map[dsv.NodeID]*node.Node
	keepers map[dsv.NodeID]*runningKeeper
}

type runningKeeper struct {
	stop context.CancelFunc
	done chan error
}

// RunningError says that another process runs the cluster of the directory.
type RunningError struct {
	Exports []string // of that cluster
}

func (e *RunningError) Error() string { return "dev: another process runs this cluster" }

// Start starts a cluster, and makes it first if Dir has none. It returns when every node
// serves. A cluster that another process runs is a RunningError.
func Start(ctx context.Context, opt Options) (*Cluster, error) {
	if opt.Logger == nil {
		opt.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{opt: opt, nodes: map[dsv.NodeID]*node.Node{}, keepers: map[dsv.NodeID]*runningKeeper{}}
	err := c.start(ctx)
	if err == nil {
		return c, nil
	}
	err = errors.Join(err, c.Close())
	if errors.Is(err, disk.ErrInUse) {
		return nil, &RunningError{Exports: c.Exports()}
	}
	return nil, err
}

func (c *Cluster) start(ctx context.Context) error {
	prepare := c.prepareDir
	if c.opt.Memory {
		prepare = c.prepareMemory
	}
	if err := prepare(ctx); err != nil {
		return err
	}
	for _, k := range c.topo.Keepers.Keepers {
		if err := c.StartKeeper(k.Keeper); err != nil {
			return err
		}
	}
	for _, n := range c.topo.Nodes {
		if err := c.StartNode(ctx, n.ID); err != nil {
			return err
		}
	}
	for _, n := range c.topo.Nodes {
		if err := c.WaitReady(ctx, n.ID); err != nil {
			return err
		}
	}
	return nil
}

// StartKeeper starts one keeper.
func (c *Cluster) StartKeeper(id dsv.NodeID) error {
	kc := node.DefaultKeeperConfig()
	for _, k := range c.topo.Keepers.Keepers {
		if k.Keeper == id {
			kc.Listen = onLoopback(k.Addr)
		}
	}
	if c.mem != nil {
		var err error
		if kc.Given, err = c.mem.issue(identity.RoleKeeper, string(id)); err != nil {
			return err
		}
	} else {
		kc.Identity = setup.Identity(c.lay.Keeper(id))
		kc.InsecureShares = filepath.Join(c.opt.Dir, "insecure-dev-keepers", string(id))
	}
	k, err := node.NewKeeper(kc, c.opt.Logger.With("keeper", id))
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	r := &runningKeeper{stop: stop, done: make(chan error, 1)}
	go func() { r.done <- k.Run(ctx) }()
	c.mu.Lock()
	c.keepers[id] = r
	c.mu.Unlock()
	return nil
}

// StartNode starts one node and does not wait for it.
func (c *Cluster) StartNode(ctx context.Context, id dsv.NodeID) error {
	cfg, w, err := c.node(id)
	if err != nil {
		return err
	}
	self, _ := cfg.Self()
	cfg.API.Listen, cfg.Peer.Listen, cfg.Gossip.Listen = onLoopback(self.API), onLoopback(self.Peer), onLoopback(self.Gossip)
	w.Logger = c.opt.Logger
	n, err := node.New(cfg, w)
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	c.nodes[id] = n
	c.mu.Unlock()
	return nil
}

func (c *Cluster) node(id dsv.NodeID) (node.Config, node.World, error) {
	if c.mem != nil {
		return c.mem.node(&c.topo, id)
	}
	cfg, err := node.LoadConfig(c.lay.NodeConfig(id), nil)
	return cfg, node.World{}, err
}

// WaitReady waits until a node serves.
func (c *Cluster) WaitReady(ctx context.Context, id dsv.NodeID) error {
	n := c.Node(id)
	if n == nil {
		return fmt.Errorf("node %s does not run", id)
	}
	select {
	case <-n.Ready():
		return nil
	case <-n.Failed():
		return n.Err()
	case <-ctx.Done():
		return fmt.Errorf("node %s: %w", id, ctx.Err())
	}
}

// Node returns a running node, nil if it does not run.
func (c *Cluster) Node(id dsv.NodeID) *node.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// StopNode closes a node.
func (c *Cluster) StopNode(id dsv.NodeID) error {
	c.mu.Lock()
	n := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	if n == nil {
		return nil
	}
	return n.Close()
}

// StopKeeper ends a keeper. The shares that it had in memory are lost.
func (c *Cluster) StopKeeper(id dsv.NodeID) error {
	c.mu.Lock()
	k := c.keepers[id]
	delete(c.keepers, id)
	c.mu.Unlock()
	if k == nil {
		return nil
	}
	k.stop()
	return <-k.done
}

// Close stops everything, nodes first.
func (c *Cluster) Close() error {
	var errs []error
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, n := range c.topo.Nodes {
		wg.Go(func() {
			err := c.StopNode(n.ID)
			mu.Lock()
			errs = append(errs, err)
			mu.Unlock()
		})
	}
	wg.Wait()
	for _, k := range c.topo.Keepers.Keepers {
		errs = append(errs, c.StopKeeper(k.Keeper))
	}
	if c.broker != nil {
		errs = append(errs, c.broker.Close())
	}
	if c.mem != nil {
		errs = append(errs, c.mem.close())
	}
	return errors.Join(errs...)
}
