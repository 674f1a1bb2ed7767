package node

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gossip"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

func (n *Node) startGossip(ctx context.Context) error {
	g := gossip.New(gossip.Config{
		Self:        n.cfg.Node.ID,
		Incarnation: n.incarnation,
		Software:    version.Software(),
		Bind:        n.cfg.Gossip.Listen,
		Advertise:   n.cfg.Self().Gossip,
		Level:       format.Newest,
		Sealed:      n.seal.isSet,
		Waiting:     n.start.waiting,
		Empty:       n.isEmpty,
		LogStance:   n.logStance,
		Progress:    n.progress,
		OnProgress:  n.onProgress,
		Key:         n.creds.gossipKey,
		LogKey:      n.creds.logKey,
		Transport:   n.env.Gossip,
		Logger:      n.logger,
	})
	g.SetMembers(gossipAddresses(n.members.all()))
	if err := g.Start(ctx); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	n.gossip = g
	return nil
}

// logStance returns the generation of this node's log and its divergence.Stance, for gossip. A sealed node does not
// report Follows, because it has yet to find out whether it can follow the log.
func (n *Node) logStance() (generation, stance uint32) {
	o := n.opened.Load()
	if o == nil {
		return 0, uint32(divergence.Unknown)
	}
	c := status.CopyOf(o.rep.Member.Node, o.rep.Log, o.rep.Partitions, o.rep.Health)
	if c.Stance == divergence.Follows && n.seal.isSet() {
		c.Stance = divergence.Waits
	}
	return uint32(c.Generation), uint32(c.Stance)
}

func (n *Node) progress() []*wire.Progress {
	if rep := n.Replica(); rep != nil {
		return rep.Gossip.Progress()
	}
	return nil
}

func (n *Node) onProgress(from dsv.NodeID, progress []*wire.Progress) {
	if rep := n.Replica(); rep != nil {
		rep.Gossip.ObserveProgress(from, progress)
	}
}

// isEmpty reports whether this node began with an empty disk, and does not have its shards yet.
func (n *Node) isEmpty() bool {
	o := n.opened.Load()
	sealed := n.seal.isSet()
	if o == nil {
		return false
	}
	stats := o.rep.Inspector.Stats()
	mostlyMissing := stats.Missing > stats.Shards // as in a member that has just become a holder
	if o.rep.Health.Has(health.EmptyDisk) {
		return true
	}
	return !sealed && (o.rep.Shards.Filling() || mostlyMissing)
}

// filledMembers returns the other members that serve and have their shards.
func (n *Node) filledMembers() []dsv.NodeID {
	return n.aliveMembers(func(m gossip.Member) bool { return m.Current && !m.Sealed && !m.Empty })
}

// aliveMembers returns the other members that gossip sees alive, and for which match is true.
func (n *Node) aliveMembers(match func(gossip.Member) bool) []dsv.NodeID {
	return lists.FilterMap(n.members.all(), func(m config.Member) (dsv.NodeID, bool) {
		g := n.gossip.Member(m.ID)
		return m.ID, g.Status == gossip.Alive && match(g)
	})
}

// leaveTimeout is how long leave waits for the other nodes.
const leaveTimeout = time.Second

// leave announces a graceful stop, so that the other nodes show this one as left. After a failure it announces nothing,
// and they show the node as dead.
func (n *Node) leave() {
	if n.Err() != nil || n.gossip == nil {
		return
	}
	if err := n.gossip.Leave(leaveTimeout); err != nil {
		n.logger.Warn("the other nodes may show this one as dead: it could not tell them that it stops", "err", err)
	}
}
