// Package reports asks the nodes of a cluster what they have applied, in the operator's name.
package reports

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// Node is a node, and what it has reported last. Any node may lie.
type Node struct {
	recovery.Client
	recovery.Report
	// Err says why there is no report.
	Err error
}

// Nodes returns all nodes of the topology, not yet asked. key signs the requests to them.
func Nodes(d *setup.Directory, key ed25519.PrivateKey) ([]*Node, error) {
	cluster, clusterErr := d.WriteCustodianCluster()
	configs, known, knownErr := d.KnownConfigs()
	if err := cmp.Or(clusterErr, knownErr); err != nil {
		return nil, err
	}
	var nodes []*Node
	for _, n := range cluster.Nodes {
		tlsConfig, err := cluster.TLS(n.ID, recovery.Protocol)
		if err != nil {
			return nil, err
		}
		node := recovery.Client{
			ID:      n.ID,
			API:     n.API,
			TLS:     tlsConfig,
			Cluster: cluster.ID,
			Author:  auth.Operator,
			Key:     key,
			Member:  d.KeyOfMember(n.ID, configs, known),
			Dial:    d.Dial,
		}
		nodes = append(nodes, &Node{Client: node})
	}
	return nodes, nil
}

// Ask gets one report from each node, and returns nodes. A node that has not applied the CONFIG of epoch counts as
// failed.
func Ask(
	ctx context.Context, nodes []*Node, epoch uint64,
	ask func(*recovery.Client, context.Context) (recovery.Report, error),
) []*Node {
	lists.Parallel(nodes, func(_ int, n *Node) {
		n.Report, n.Err = ask(&n.Client, ctx)
		if n.Err == nil && uint64(len(n.Configs)) < epoch {
			n.Err = errors.New("has not read the newest cluster configuration yet")
		}
	})
	return nodes
}

// Filter returns a new list of the nodes for which keep is true.
func Filter(nodes []*Node, keep func(*Node) bool) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !keep(n) })
}

// IDs returns the names of nodes, for a message.
func IDs(nodes []*Node) string {
	return strings.Join(lists.Map(nodes, func(n *Node) string { return string(n.ID) }), ", ")
}
