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
	var err error
	if c.topo, err = setup.LoadTopology(c.lay.Topology()); errors.Is(err, os.ErrNotExist) {
		c.topo, err = plan(c.opt.FirstPort)
	}
	if err != nil {
		return err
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
	var err error
	if c.topo, err = plan(c.opt.FirstPort); err != nil {
		return err
	}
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

func atPort(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }

// plan returns the topology of a new cluster.
func plan(firstPort int) (setup.Topology, error) {
	t := setup.Topology{Cluster: node.ClusterConfig{Name: "dev"}, Log: node.LogConfig{TLS: true}}
	ports, err := portsFrom(firstPort, 3*Nodes+Keepers+1)
	if err != nil {
		return t, err
	}
	for i := range Nodes {
		t.Nodes = append(t.Nodes, setup.Node{ID: dsv.NodeID("n" + strconv.Itoa(i+1)), Host: loopback, Names: []string{"localhost"},
			Ports: setup.Ports{API: ports[3*i], Peer: ports[3*i+1], Gossip: ports[3*i+2]}})
	}
	for i := range Keepers {
		t.Keepers.Keepers = append(t.Keepers.Keepers, dsv.KeeperAddress{Keeper: dsv.NodeID("k" + strconv.Itoa(i+1)), Addr: atPort(ports[3*Nodes+i])})
	}
	t.Log.Brokers = []string{atPort(ports[3*Nodes+Keepers])}
	return t, nil
}

// portsFrom returns n ports on loopback: the block from first on, or free ones if first is 0.
func portsFrom(first, n int) (ports []int, err error) {
	if first <= 0 {
		return FreePorts(n)
	}
	for p := first; p < first+n; p++ {
		l, err := net.Listen("tcp", atPort(p))
		if err != nil { // told before files are made that name this port for good
			return nil, err
		}
		_ = l.Close()
		ports = append(ports, p)
	}
	return ports, nil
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
