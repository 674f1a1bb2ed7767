package setup

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/dsvault/dsv/internal/node"
)

// quorumFor returns the quorum for a number of nodes, none with fewer than three. k is
// how many nodes together can read everything; docs/SMALL.md has the table that follows.
func quorumFor(nodes int) node.QuorumConfig {
	switch {
	case nodes < 3:
		return node.QuorumConfig{}
	case nodes < 5:
		return node.QuorumConfig{N: nodes, K: 2, W: 3}
	case nodes < 7:
		return node.QuorumConfig{N: 5, K: 3, W: 4}
	default:
		return node.QuorumConfig{N: 7, K: 3, W: 5}
	}
}

// tellMachines says what the cluster survives, and which folder belongs to which machine.
func (r *Runner) tellMachines() {
	q := r.t.Quorum
	r.say("\nOf %d nodes, %d may be off and every secret can be read; %d may be off and every secret can be written.\n"+
		"%d may be lost for good at any moment; %d if `dsvctl status` said HEALTHY before.\n\nGive each machine its folder:",
		len(r.t.Nodes), q.N-q.K, q.N-q.W, q.W-q.K, q.N-q.K)
	w := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	nodes := map[string]int{}
	for _, n := range r.t.Nodes {
		nodes[strings.ToLower(n.Host)]++
		fmt.Fprintf(w, "  %s\t%s\tas /etc/dsv\t%s\n", n.Host, r.lay.Node(n.ID), n.command())
	}
	keepers := map[string]int{}
	for _, k := range r.t.Keepers.Keepers {
		fmt.Fprintf(w, "  %s\t%s\tas /etc/dsv-keeper\tcd /etc/dsv-keeper && dsvnode keeper\n", hostOf(k.Addr), r.lay.Keeper(k.Keeper))
		keepers[strings.ToLower(hostOf(k.Addr))]++
	}
	if r.t.Log.Kafka.CA == "" {
		fmt.Fprintf(w, "  the brokers\t%s\tdocs/OPERATIONS.md says what for\t\n", r.lay.Broker())
	}
	_ = w.Flush()
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		if nodes[host] > 1 {
			r.say("WARNING: %s has %d nodes, so it counts as %d in the numbers above, and %d nodes together read every secret. Give each node a machine; if not, give each its own directories.",
				host, nodes[host], nodes[host], q.K)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(keepers)) {
		if keepers[host] >= r.t.Keepers.Threshold {
			r.say("WARNING: %s has %d keepers, and %d keepers open any node: whoever holds this machine reads the shards on every disk or backup that he gets.", host, keepers[host], r.t.Keepers.Threshold)
		}
	}
	r.say("%s stays off the cluster: whoever has it can be any node. Keep a copy of %s with it: a node that loses its %s can never take part again.",
		filepath.Join(r.lay.CA(), "ca.key"), r.lay.Node(""), memberKeyFile)
}

// command starts a node. Unless the topology names a data directory, it uses that of the systemd unit.
func (n Node) command() string {
	const serve = "dsvnode serve --config /etc/dsv/dsv.yaml"
	if n.DataDir != "" && n.DataDir != "data" {
		return serve
	}
	return "DSV_DATA_DIR=/var/lib/dsv " + serve
}
