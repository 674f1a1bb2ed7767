package node

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/gossip"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/version"
	"github.com/dsvault/dsv/internal/wire"
)

// probe gives the coordinator what Status shows of the rest of the node.
type probe struct{ n *Node }

func (p probe) Alarms() []string {
	list := append(p.n.alarms.all(), p.n.key.keepers.Alarms()...)
	if wait := p.n.aliveMembers(func(m gossip.Member) bool { return m.Sealed && m.Empty }); len(wait) > 0 {
		list = append(list, replica.EmptyDisk(p.n.cfg.Quorum.K, wait...))
	}
	return list
}

func (p probe) Warnings() (list []string) {
	list = slices.DeleteFunc(lists.Map(p.n.ends(), identity.End.Warning), func(w string) bool { return w == "" })
	if w := p.n.refusal(); w != "" {
		list = append(list, string(p.n.cfg.Node.ID)+" "+w)
	}
	if p.n.hasUnpatchedStore() {
		list = append(list, string(p.n.cfg.Node.ID)+" "+unpatchedWarning)
	}
	if o := p.n.opened.Load(); o != nil && o.rep.MayNotTrim() != "" {
		list = append(list, "this node may not delete old records, so the log grows unless another one may: "+o.rep.MayNotTrim())
	}
	return list
}

func (p probe) Self() dsv.MemberStatus {
	var i wire.Info
	p.n.describe(&i)
	m := dsv.MemberStatus{Addr: p.n.cfg.Self().API, Software: version.Software()}
	peer.SetStatus(&m, &i)
	return m
}

func (p probe) Members() (out []dsv.MemberStatus) {
	for _, c := range p.n.members.all() {
		if c.ID == p.n.cfg.Node.ID {
			continue
		}
		m := p.n.gossip.Member(c.ID)
		s := dsv.MemberStatus{Node: c.ID, Addr: c.API, State: string(m.Status), LastSeen: dsv.Time{Time: m.LastSeen}, Sealed: m.Sealed, Software: m.Software,
			RTT: dsv.MillisOf(p.n.pool.RTT(c.ID)), Lag: -1, Shards: -1, Holes: -1, DiskFree: -1}
		o, said := p.n.opened.Load(), p.n.monitor.lastAnswer(c.ID)
		if said != nil {
			s.Position, s.Lag = said.Position, 0
		}
		for _, ps := range said.GetPositions() {
			if o != nil && int(ps.Partition) < o.rep.Partitions() {
				s.Lag += max(0, o.rep.Applied(dsv.Partition(ps.Partition))-ps.Offset)
			}
		}
		out = append(out, s)
	}
	return out
}

func (p probe) Keepers() []dsv.KeeperStatus { return p.n.key.keepers.Status() }
