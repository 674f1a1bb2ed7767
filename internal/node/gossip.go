package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/gossip"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/version"
	"github.com/dsvault/dsv/internal/wire"
)

func (n *Node) startGossip(ctx context.Context) error {
	g := gossip.New(gossip.Config{Self: n.cfg.Node.ID, Incarnation: n.inc, Software: version.Software(), Bind: n.cfg.Gossip.Listen, Advertise: n.cfg.Self().Gossip,
		Sealed: n.isSealed, Empty: n.empty, Key: n.gossipKey, LogKey: n.logKey, Transport: n.world.Gossip, Logger: n.log})
	g.SetMembers(addresses(n.members(), func(m config.Member) string { return m.Gossip }))
	if err := g.Start(ctx); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	n.gossip = g
	return nil
}

// empty reports whether this node began with an empty disk, and does not have its shards yet.
func (n *Node) empty() bool {
	o := n.opened.Load()
	sealed := n.isSealed()
	if o == nil {
		return false
	}
	has := o.rep.Stats() // a member that has just got its first ranks is as good as empty
	return o.rep.Waits() || !sealed && (o.rep.Filling() || has.Holes > has.Shards)
}

// filled are the other members that serve and have their shards.
func (n *Node) filled() []dsv.NodeID {
	return n.others(func(m gossip.Member) bool { return m.Current && !m.Sealed && !m.Empty })
}

func (n *Node) others(are func(gossip.Member) bool) []dsv.NodeID {
	return lists.Pick(n.members(), func(m config.Member) (dsv.NodeID, bool) {
		g := n.gossip.Member(m.ID)
		return m.ID, g.Status == gossip.Alive && are(g)
	})
}

// leaveFor is how long leave waits for the other nodes.
const leaveFor = time.Second

// leave tells the other nodes that this one stops on purpose, so that they show it as left.
// After a failure it says nothing, and they show the node as dead.
func (n *Node) leave() {
	if n.Err() != nil || n.gossip == nil {
		return
	}
	if err := n.gossip.Leave(leaveFor); err != nil {
		n.log.Warn("the other nodes may show this one as dead: it could not tell them that it stops", "err", err)
	}
}

// compareDigests raises an alarm while another node has a different state digest at the same
// position. One of the two then has wrong data, or a member lies. So people must look at it. A node
// stops a partition only if k others differ from it.
func (n *Node) compareDigests(rep *replica.Replica) {
	var found []string
	for _, m := range n.members() {
		list := n.said(m.ID).GetPositions()
		if i := slices.IndexFunc(list, rep.Differs); i >= 0 {
			found = append(found, fmt.Sprintf("%s: the state digest differs between %s and %s", state.PartitionName(dsv.Partition(list[i].Partition)), n.cfg.Node.ID, m.ID))
		}
	}
	n.alarms.set("digests", strings.Join(found, "; "))
}

// said returns what another node told last of its copy, or nil.
func (n *Node) said(id dsv.NodeID) *wire.Info {
	i, _ := n.heard.Load(id)
	info, _ := i.(*wire.Info)
	return info
}

// hint is coordinator.Config.Hint. It takes only a change that two members tell alike, since one may lie.
func (n *Node) hint(path dsv.Path) (f dsv.Found, offset int64) {
	var x *wire.Change
	first := map[string]dsv.NodeID{}
	for _, m := range n.members() {
		for _, c := range n.said(m.ID).GetChanges() {
			if c.Namespace == path.NS.String() && c.Key == path.Key.String() && c.Offset > x.GetOffset() {
				told := string(wire.Marshal(c))
				if first[told] = cmp.Or(first[told], m.ID); first[told] != m.ID {
					x = c
				}
			}
		}
	}
	if !x.GetLive() {
		return f, -1
	}
	return dsv.Found{Namespace: x.Namespace, Key: x.Key, Version: x.Version, State: dsv.VersionCurrent, ValidFrom: dsv.TimeOf(x.ValidFromUs), FromHint: true}, x.Offset
}
