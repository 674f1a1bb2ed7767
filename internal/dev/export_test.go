package dev

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node"
)

// Node returns one of the nodes.
func (c *Cluster) Node(id dsv.NodeID) *node.Node { return c.nodes[id] }
