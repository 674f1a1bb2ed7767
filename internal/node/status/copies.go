package status

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// CopyOf returns whether a node's replica follows the log, and which generation. It does not block.
func CopyOf(node dsv.NodeID, log *commitlog.Log, partitions *replica.Partitions, monitor *health.Monitor) divergence.Copy {
	stopped := func(reason state.StopReason) bool {
		return slices.ContainsFunc(log.Partitions(), func(p dsv.Partition) bool { return partitions.StopOf(p).Reason == reason })
	}
	c := divergence.Copy{Node: node, Generation: log.Generation(), Stance: divergence.Follows}
	switch {
	case stopped(state.RecordsLost):
		c.Stance = divergence.Lost
	case stopped(state.Outvoted):
		c.Stance = divergence.Refuses
	case monitor.Has(health.LogDamaged, health.LogLost, health.LogClosed):
		c.Stance = divergence.Waits
	}
	return c
}

// addDisagreement raises an alarm if the members disagree about the log.
func (r *report) addDisagreement() {
	own := CopyOf(r.Member.Node, r.Log, r.Partitions, r.Health)
	var copies []divergence.Copy
	for _, m := range r.st.Members[1:] {
		copies = append(copies, r.copyOf(m))
		if slices.ContainsFunc(r.memberInfos[m.Node].GetPartitions(), r.Sync.Differs) {
			own.Differing = append(own.Differing, m.Node)
		}
	}
	r.add(divergence.Compare(append(copies, own)))
}

// copyOf returns what is known of another member's copy of the log. The member's own response takes precedence, because
// gossip can be forged. Gossip is the fallback, since only it reaches a member whose store this node does not know.
func (r *report) copyOf(m dsv.MemberStatus) divergence.Copy {
	info := r.memberInfos[m.Node]
	if len(info.GetPartitions()) == 0 || info.Partitions[0].Offset < 0 {
		return r.NodeView.Copy(m.Node)
	}
	c := divergence.Copy{Node: m.Node, Generation: int(info.Partitions[0].Offset / dsv.LogPlaces)}
	switch {
	case slices.ContainsFunc(info.Partitions, (*wire.PartitionStatus).GetLost):
		c.Stance = divergence.Lost
	case !info.Stalled && !info.SettingsStopped && m.Stopped == nil:
		c.Stance = divergence.Follows
	default:
		return r.NodeView.Copy(m.Node)
	}
	return c
}

// runsDisconnected reports whether the members disagree about the log, and m is known to run although it does not
// respond to this node.
func (r *report) runsDisconnected(m dsv.MemberStatus) bool {
	return r.alarm(health.MembersDisagree) != nil && !r.responds(m) && r.copyOf(m).Stance != divergence.Unknown
}
