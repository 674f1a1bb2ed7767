package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// PlanNodeWithStart is PlanNode, and also returns a function that starts the node as soon as it has its files.
func (c *Cluster) PlanNodeWithStart(id dsv.NodeID) (argument string, start func(context.Context) error, err error) {
	argument, err = c.PlanNode(id)
	p := c.nodes[len(c.nodes)-1]
	return argument, func(ctx context.Context) error {
		if err := Retry(ctx, time.Minute, func() error { _, err := os.Stat(c.lay.NodeConfig(id)); return err }); err != nil {
			return err
		}
		return p.Start()
	}, err
}

// PlanNode reserves ports for a new node on this machine, and returns the argument that describes it to `dsvctl
// member`. It is the cluster's last node from now on. The caller starts it.
func (c *Cluster) PlanNode(id dsv.NodeID) (argument string, err error) {
	port, err := FreeBlock(3)
	if err != nil {
		return "", err
	}
	n := setup.Node{ID: id, Host: "127.0.0.1", Ports: setup.Ports{API: port, Peer: port + 1, Gossip: port + 2}, DataDir: filepath.Join(c.lay.Node(id), "data")}
	c.topo.Nodes, c.nodes = append(c.topo.Nodes, n), append(c.nodes, c.process(string(id), c.opt.Env, "serve", "--config", c.lay.NodeConfig(id)))
	return fmt.Sprintf("%s=127.0.0.1:%d", id, port), nil
}

// RemoveNode kills the process of a node that is no longer a member, and forgets it.
func (c *Cluster) RemoveNode(id dsv.NodeID) error {
	i := c.IndexOf(id)
	err := c.nodes[i].Kill()
	c.topo.Nodes, c.nodes = slices.Delete(slices.Clone(c.topo.Nodes), i, i+1), slices.Delete(slices.Clone(c.nodes), i, i+1)
	return err
}
