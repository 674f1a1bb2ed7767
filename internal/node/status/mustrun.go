package status

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// setMustRun lists for each member why it must keep running: without it, some secret would have fewer than w holders
// that have their shard and take writes; the log needs a broker on its machine; or the member might not start again.
func (r *report) setMustRun(brokers brokerMap) {
	unfit := map[dsv.NodeID]*health.Finding{}
	for _, m := range r.st.Members {
		unfit[m.Node] = r.unfitForWrites(m)
	}
	hazards := causes(r.startHazards())
	if r.alarm(health.MembersDisagree) != nil {
		hazards = append(hazards, "the nodes disagree about the log, and any of them may have the only copy of the newest records")
	}
	for i := range r.st.Members {
		m := &r.st.Members[i]
		reasons := r.neededForQuorum(m.Node, unfit)
		if r.neededForReads(*m) {
			needed := health.AuditFailing.Newf("reads need it while other nodes cannot write their audit logs")
			reasons = append(reasons, needed.Cause.Error())
		}
		if needed := brokers.neededAt(m.Addr); needed != nil {
			reasons = append(reasons, needed.Cause.Error())
		}
		reasons = append(reasons, m.MustRun...) // These are the reasons that the member itself reports.
		if m.KeyAtRisk {
			atRisk := health.RootKeyAtRisk.Newf(
				"too few keepers hold a share of its root key: it might not start again without the key custodians")
			reasons = append(reasons, atRisk.Cause.Error())
		}
		m.MustRun = append(reasons, hazards...)
	}
}

// causes returns the texts of findings without their runbooks, which dsv.Status.Why names already.
func causes(findings []*health.Finding) []string {
	return lists.Map(findings, func(f *health.Finding) string { return f.Cause.Error() })
}

// unfitForWrites returns why a member cannot stand in for another one, or nil if it can.
func (r *report) unfitForWrites(m dsv.MemberStatus) *health.Finding {
	switch {
	case !r.responds(m):
		return health.MemberDown.Newf("%s does not answer, or is sealed", m.Node)
	case m.State == stateStopping:
		return health.MemberStopping.Newf("%s is stopping", m.Node)
	case m.State == stateDiskless:
		return health.StoreDeleted.Newf("%s is diskless", m.Node)
	case r.pullsFromPeers(m):
		return health.LogThroughPeers.Newf("%s cannot read from Kafka, and depends on the other nodes to keep up", m.Node)
	case !m.Whole:
		return health.MemberUnsure.Newf("%s does not have all its shards yet, or cannot tell", m.Node)
	case diskFull(m):
		return health.DiskLow.Newf("the disk of %s is full", m.Node)
	case r.stalled(m):
		return health.MemberStalled.Newf("%s takes no writes", m.Node)
	}
	return nil
}

// neededForQuorum returns an empty list if writes go on without a node, and otherwise the reasons why they would not.
func (r *report) neededForQuorum(node dsv.NodeID, unfit map[dsv.NodeID]*health.Finding) []string {
	remaining := r.minHolders(func(m dsv.MemberStatus) bool { return m.Node != node && unfit[m.Node] == nil })
	if remaining >= r.st.W {
		return []string{}
	}
	var reasons []*health.Finding
	for _, m := range r.st.Members {
		if m.Node != node && unfit[m.Node] != nil {
			reasons = append(reasons, unfit[m.Node])
		}
	}
	if len(reasons) == 0 {
		// The status lists this finding nowhere else, so the message names its runbook.
		return []string{health.NoSpareHolder.Newf("writes need %d of %d nodes", r.st.W, r.st.N).Error()}
	}
	return causes(reasons)
}

// neededForReads reports whether fewer than k holders with a working audit log would be left without m. A holder that
// cannot write audit records gives readers no shards.
func (r *report) neededForReads(m dsv.MemberStatus) bool {
	anyFailing := slices.ContainsFunc(r.st.Members, func(other dsv.MemberStatus) bool { return other.AuditFailing })
	if !anyFailing || !r.servesReaders(m) {
		return false
	}
	return r.minHolders(func(other dsv.MemberStatus) bool { return other.Node != m.Node && r.servesReaders(other) }) < r.st.K
}

// startHazards returns what could keep any node that starts now from catching up.
func (r *report) startHazards() []*health.Finding {
	h := r.Health
	hazards := []*health.Finding{h.Find(health.LogTruncated)}
	if f := r.alarm(health.TopicsChanged); f != nil {
		hazards = append(hazards, f.Kind.Newf("a node that starts now would not follow the log: %w", f.Cause))
	}
	if r.alarm(health.Lagging) != nil {
		hazards = append(hazards, health.Lagging.Newf(
			"the node that answers is behind in reading the log: one that starts now might not catch up"))
	}
	if !r.logWorks() || h.Has(health.LogClosed) {
		hazards = append(hazards, health.LogDown.Newf(
			"the log does not answer, or is closed: a node that starts now cannot read what it missed"))
	}
	if h.Has(health.LogDamaged) {
		hazards = append(hazards, health.LogDamaged.Newf(
			"a part of the log is damaged: a node that starts with an empty disk cannot read it"))
	}
	return slices.DeleteFunc(hazards, func(f *health.Finding) bool { return f == nil })
}
