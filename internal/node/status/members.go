package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// The values of dsv.MemberStatus.State that count for the verdict.
const (
	stateAlive    = "alive"
	stateStopping = "stopping"
	stateDiskless = "diskless"
)

// infoTimeout is how long the members have to respond. It is enough for a distant node.
const infoTimeout = 450 * time.Millisecond

// addMembers adds self, the other members and the keepers.
func (r *report) addMembers(ctx context.Context, self dsv.MemberStatus) {
	others := r.NodeView.Members()
	r.st.Software = self.Software
	r.st.Keepers = append(r.st.Keepers, r.NodeView.Keepers()...)
	r.add(r.NodeView.Findings()...)
	answers := r.queryMembers(ctx, others, self.Position)
	r.memberInfos = answers
	r.st.Members = append([]dsv.MemberStatus{self}, others...)
	r.st.Reachable = lists.Count(r.st.Members, r.responds)

	conf := r.Partitions.Config()
	for i := range r.st.Members {
		m := &r.st.Members[i]
		m.Owns, m.Inherits = conf.PartitionCounts(m.Node)
		if m.Inherits > 0 {
			r.add(health.Learner.Newf("%s is taking over from another node, and does not count for reads or backups until it has "+
				"finished. If dsvctl member was interrupted, run it again", m.Node))
		}
	}
	r.addLayout()
	r.add(memoryWarning(r.st.Members))
	r.addBackups(answers)
}

// queryMembers asks the other members for the state of their replicas, and updates their entries. A member that does
// not respond in time keeps the entry from the NodeView. applied is how far this node has applied the log.
func (r *report) queryMembers(ctx context.Context, members []dsv.MemberStatus, applied int64) map[dsv.NodeID]*wire.Info {
	answers := map[dsv.NodeID]*wire.Info{}
	infos, errs := r.fetchInfos(ctx, members)
	for i, info := range infos {
		m := &members[i]
		switch {
		case errs[i] == nil && info != nil:
			answers[m.Node] = info
			r.applyInfo(m, info, applied)
			r.add(r.warningsIn(m.Node, info)...)
		case dsv.CodeOf(errs[i]) == dsv.CodeSealed:
			m.Sealed = true
		case r.Peers.Reachable(m.Node):
			m.MustRun = []string{fmt.Sprintf("%s did not say in time whether it could start again: ask once more", m.Node)}
		}
	}
	return answers
}

// fetchInfos returns the response or the error of each member. With the effort fromMemory, a member may have neither.
func (r *report) fetchInfos(ctx context.Context, members []dsv.MemberStatus) ([]*wire.Info, []error) {
	infos, errs := make([]*wire.Info, len(members)), make([]error, len(members))
	if r.effort == fromMemory {
		for i, m := range members {
			if r.responds(m) {
				infos[i] = r.NodeView.LastInfo(m.Node)
			}
		}
		return infos, errs
	}
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	lists.Parallel(members, func(i int, m dsv.MemberStatus) { infos[i], errs[i] = r.Peers.Info(ctx, m.Node) })
	return infos, errs
}

// applyInfo updates a member's entry with its response.
func (r *report) applyInfo(m *dsv.MemberStatus, info *wire.Info, applied int64) {
	m.Sealed = false
	m.Shards, m.Holes, m.Staged = info.Shards, info.MissingShards, info.Staged
	m.Position = info.Applied
	m.Lag = max(0, applied-info.Applied)
	m.Stalled = replica.Stalled(info)
	m.Level = int(info.Level)
	m.SettingsRevision = info.Settings

	// With an older CONFIG, the member may not know that it is a holder.
	hasConfig := info.Epoch >= r.Partitions.Config().Epoch
	m.Whole = info.InSync && hasConfig && !slices.ContainsFunc(info.Partitions, r.Sync.Differs)

	// A stalled member with older settings than this node would make each request wait for them, so it counts as
	// refusing.
	if m.Stalled && info.Settings < r.Partitions.Tokens().Revision() {
		info = proto.CloneOf(info) // It may be from NodeView.LastInfo.
		info.Refusing = true
	}
	peer.SetStatus(m, info)
}

// warningsIn returns the warnings that follow from a member's answer.
func (r *report) warningsIn(node dsv.NodeID, info *wire.Info) []*health.Finding {
	var warnings []*health.Finding
	if reported := cmp.Or(info.ShownWarning, info.Warning); reported != "" {
		// The text is quoted, because a compromised node could give advice about others.
		f := health.MemberWarns.Newf("%s reports: %#q", node, reported)
		warnings = append(warnings, f.About(string(node), fmt.Sprintf("%%s each report: %#q", reported)))
	}
	skew := time.Since(time.Unix(info.Clock, 0)).Abs()
	if info.Clock != 0 && skew > health.MaxClockSkew {
		warnings = append(warnings, health.ClockSkew.Newf("the clocks of %s and %s differ by %v. Correct them, "+
			"because each node uses its own clock to expire tokens and certificates",
			node, r.st.Node, skew.Truncate(time.Second)).
			About(string(node), fmt.Sprintf("the clock of %s differs from those of %%s by over %v", r.st.Node, health.MaxClockSkew)))
	}
	return warnings
}

// minHolders counts, for each partition, the holders that serve it and pass a test. It returns the smallest count.
func (r *report) minHolders(passes func(dsv.MemberStatus) bool) int {
	conf := r.Partitions.Config()
	least := conf.Q.N
	for p, holders := range conf.Holders {
		least = min(least, lists.Count(r.st.Members, func(m dsv.MemberStatus) bool {
			return slices.Contains(holders, m.Node) && r.serves(m, dsv.Partition(p)) && passes(m)
		}))
	}
	return least
}

// serves reports whether a member has joined a partition, and has not stopped it.
func (r *report) serves(m dsv.MemberStatus, p dsv.Partition) bool {
	return !slices.Contains(m.Stopped, p) && !replica.Unjoined(r.infoOf(m), p)
}

// unjoined reports whether a member has yet to join a partition that it has not stopped.
func (r *report) unjoined(m dsv.MemberStatus) bool {
	return slices.ContainsFunc(r.st.Partitions, func(p dsv.PartitionStatus) bool {
		return !slices.Contains(m.Stopped, p.Partition) && replica.Unjoined(r.infoOf(m), p.Partition)
	})
}

// pullsFromPeers reports whether a member gets the log records from its peers, and not from Kafka.
func (r *report) pullsFromPeers(m dsv.MemberStatus) bool { return r.infoOf(m).GetThroughPeers() }

// logWorks reports whether Kafka serves this node, or k other holders.
func (r *report) logWorks() bool { return r.st.Log.Available || r.cutOffFromKafka }

// infoOf returns what a member's replica reports, or nil if the member has not answered.
func (r *report) infoOf(m dsv.MemberStatus) *wire.Info {
	if m.Node == r.st.Node {
		return r.localInfo
	}
	return r.memberInfos[m.Node]
}

// responds reports whether a member serves the requests of this node.
func (r *report) responds(m dsv.MemberStatus) bool {
	return m.Node == r.st.Node || !m.Sealed && r.Peers.Reachable(m.Node)
}

// allRespond reports whether no member is down or sealed.
func (r *report) allRespond() bool { return r.st.Reachable == len(r.st.Members) }

// servesReaders reports whether a member gives readers the shards that it has.
func (r *report) servesReaders(m dsv.MemberStatus) bool { return r.responds(m) && !m.AuditFailing }

// takesWrites reports whether a member stores new shards.
func (r *report) takesWrites(m dsv.MemberStatus) bool {
	hasDisk := !diskFull(m) && m.State != stateDiskless
	return r.responds(m) && hasDisk && !r.stalled(m)
}

// stalled reports whether a member takes no writes for a reason of its own. A log that is down is reported once, and
// not for each member.
func (r *report) stalled(m dsv.MemberStatus) bool { return m.Stalled && r.logWorks() }

// mostlyEmpty reports whether a member lacks most of its shards, as after a start with an empty disk.
func mostlyEmpty(m dsv.MemberStatus) bool { return m.Holes > m.Shards }

// diskFull reports whether a member's free space is known, and below its floor.
func diskFull(m dsv.MemberStatus) bool { return 0 <= m.DiskFree && m.DiskFree < m.DiskFloor }
