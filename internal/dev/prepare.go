package dev

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/setup"
)

// prepareDir makes what is missing in the directory, starts the broker and prepares the
// log.
func (c *Cluster) prepareDir(ctx context.Context) error {
	c.lay = setup.Layout{Dir: c.opt.Dir}
	t, err := setup.LoadTopology(c.lay.Topology())
	switch {
	case err == nil:
		c.topo = t
	case !errors.Is(err, os.ErrNotExist):
		return err
	default:
		if err := c.plan(); err != nil {
			return err
		}
	}
	offline := setup.Options{Dir: c.opt.Dir, Topology: c.topo, Offline: true, Logger: c.opt.Logger}
	if err := setup.Run(ctx, offline, io.Discard); err != nil {
		return err
	}
	if err := c.startBroker(); err != nil {
		return err
	}
	online := setup.Options{Dir: c.opt.Dir, Topology: c.topo, Logger: c.opt.Logger}
	return setup.Run(ctx, online, io.Discard)
}

// prepareMemory does the same without a directory.
func (c *Cluster) prepareMemory(ctx context.Context) error {
	if err := c.plan(); err != nil {
		return err
	}
	var err error
	if c.mem, err = newMemory(&c.topo); err != nil {
		return err
	}
	if err := c.startBroker(); err != nil {
		return err
	}
	return c.mem.initLog(ctx, setup.LogOptions{Topology: c.topo, Logger: c.opt.Logger})
}

// loopback is the only address that this package listens on.
const loopback = "127.0.0.1"

// onLoopback returns the port of an address, on loopback.
func onLoopback(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(loopback, port)
}

// plan sets the topology of a new cluster.
func (c *Cluster) plan() error {
	ports, err := c.ports(3*Nodes + Keepers + 1)
	if err != nil {
		return err
	}
	take := func() int {
		p := ports[0]
		ports = ports[1:]
		return p
	}
	c.topo = setup.Topology{Cluster: node.ClusterConfig{Name: "dev"}, Log: node.LogConfig{TLS: true}}
	for i := range Nodes {
		c.topo.Nodes = append(c.topo.Nodes, setup.Node{ID: dsv.NodeID("n" + strconv.Itoa(i+1)), Host: loopback, Names: []string{"localhost"},
			Ports: setup.Ports{API: take(), Peer: take(), Gossip: take()}})
	}
	for i := range Keepers {
		c.topo.Keepers.Keepers = append(c.topo.Keepers.Keepers, dsv.KeeperAddress{Keeper: dsv.NodeID("k" + strconv.Itoa(i+1)), Addr: net.JoinHostPort(loopback, strconv.Itoa(take()))})
	}
	c.topo.Log.Brokers = []string{net.JoinHostPort(loopback, strconv.Itoa(take()))}
	return nil
}

// ports returns n ports on loopback: the block from FirstPort on, or free ones.
func (c *Cluster) ports(n int) ([]int, error) {
	var out []int
	if c.opt.FirstPort > 0 {
		for i := range n {
			p := c.opt.FirstPort + i
			l, err := net.Listen("tcp", net.JoinHostPort(loopback, strconv.Itoa(p)))
			if err != nil { // told before files are made that name this port for good
				return nil, err
			}
			_ = l.Close()
			out = append(out, p)
		}
		return out, nil
	}
	return FreePorts(n)
}

func (c *Cluster) startBroker() error {
	bc := node.DefaultBrokerConfig()
	bc.Listen, bc.Advertise = onLoopback(c.topo.Log.Brokers[0]), c.topo.Log.Brokers[0]
	var err error
	if c.mem != nil {
		bc.Memory = true
		if bc.Given, err = c.mem.issue(identity.RoleBroker, "broker", loopback); err != nil {
			return err
		}
	} else {
		bc.TLS, bc.DataDir = setup.Identity(c.lay.Broker()), filepath.Join(c.opt.Dir, "broker-data")
	}
	c.broker, err = node.StartBroker(bc, c.opt.Logger)
	return err
}
