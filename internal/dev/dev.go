package dev

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"golang.org/x/sync/errgroup"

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

	nodes       map[dsv.NodeID]*node.Node
	keepers     errgroup.Group
	stopKeepers context.CancelFunc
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
	if opt.Dir != "" {
		opt.Dir = disk.Abs(opt.Dir) // the exports are for another shell
	}
	life, stop := context.WithCancel(context.Background())
	c := &Cluster{opt: opt, nodes: map[dsv.NodeID]*node.Node{}, stopKeepers: stop}
	err := c.start(ctx, life)
	if err == nil {
		return c, nil
	}
	err = errors.Join(err, c.Close())
	if errors.Is(err, disk.ErrInUse) {
		return nil, &RunningError{Exports: c.Exports()}
	}
	return nil, err
}

// start gives up when ctx ends. The keepers run until life ends.
func (c *Cluster) start(ctx, life context.Context) error {
	prepare := c.prepareDir
	if c.opt.Memory {
		prepare = c.prepareMemory
	}
	if err := prepare(ctx); err != nil {
		return err
	}
	for _, k := range c.topo.Keepers.Keepers {
		if err := c.startKeeper(life, k); err != nil {
			return err
		}
	}
	for _, n := range c.topo.Nodes {
		if err := c.startNode(ctx, n); err != nil {
			return err
		}
	}
	for _, m := range c.topo.Nodes {
		n := c.nodes[m.ID]
		select {
		case <-n.Ready():
		case <-n.Failed():
			return n.Err()
		case <-ctx.Done():
			return fmt.Errorf("node %s: %w", m.ID, ctx.Err())
		}
	}
	return nil
}

func (c *Cluster) startKeeper(life context.Context, at dsv.KeeperAddress) error {
	id, kc := at.Keeper, node.DefaultKeeperConfig()
	kc.Listen = onLoopback(at.Addr)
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
	c.keepers.Go(func() error { return k.Run(life) })
	return nil
}

// startNode starts one node and does not wait for it.
func (c *Cluster) startNode(ctx context.Context, m setup.Node) error {
	cfg, w, err := c.configure(m)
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
	c.nodes[m.ID] = n
	return nil
}

func (c *Cluster) configure(m setup.Node) (node.Config, node.World, error) {
	if c.mem != nil {
		return c.mem.node(&c.topo, m)
	}
	cfg, err := node.LoadConfig(c.lay.NodeConfig(m.ID), nil)
	return cfg, node.World{}, err
}

// Close stops everything, nodes first.
func (c *Cluster) Close() error {
	var nodes errgroup.Group
	for _, n := range c.nodes {
		nodes.Go(n.Close)
	}
	errs := []error{nodes.Wait()}
	c.stopKeepers()
	errs = append(errs, c.keepers.Wait())
	if c.broker != nil {
		errs = append(errs, c.broker.Close())
	}
	if c.mem != nil {
		c.mem.wipe()
	}
	return errors.Join(errs...)
}
