package status

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// setMustRun lists for each member why it must keep running: without it, some secret would have fewer than w holders
// that have their shard and take writes; the log needs a broker on its machine, or another node a keeper there; or the
// member might not start again. The reasons name no runbooks, since the findings of the status do.
func (r *report) setMustRun(brokers brokerMap) {
	unfit := map[dsv.NodeID]string{}
	for _, m := range r.st.Members {
		unfit[m.Node] = r.unfitForWrites(m)
	}
	hazards := r.startHazards()
	if r.alarm(health.MembersDisagree) != nil {
		hazards = append(hazards, "the nodes disagree about the log, and any of them may have the only copy of the newest records")
	}
	for i := range r.st.Members {
		m := &r.st.Members[i]
		reasons := r.neededForQuorum(m.Node, unfit)
		if r.neededForReads(*m) {
			reasons = append(reasons, fmt.Sprintf("reads need %s while other nodes cannot write their audit logs", m.Node))
		}
		if needed := brokers.neededAt(m.Addr); needed != "" {
			reasons = append(reasons, needed)
		}
		reasons = append(reasons, m.MustRun...) // These are the reasons that the member itself reports.
		if m.KeyAtRisk {
			reasons = append(reasons, fmt.Sprintf("too few keepers hold a share of the root key of %s: "+
				"it might not start again without the key custodians", m.Node))
		} else {
			reasons = append(reasons, r.neededKeepers(r.nodeOf(*m).machine())...)
		}
		m.MustRun = append(reasons, hazards...)
	}
}

// unfitForWrites returns why a member cannot stand in for another one, or "" if it can.
func (r *report) unfitForWrites(m dsv.MemberStatus) string {
	switch {
	case !r.responds(m):
		return fmt.Sprintf("%s does not answer, or is sealed", m.Node)
	case m.State == stateStopping:
		return fmt.Sprintf("%s is stopping", m.Node)
	case m.State == stateDiskless:
		return fmt.Sprintf("%s is diskless", m.Node)
	case r.isCutOff(r.nodeOf(m)):
		return fmt.Sprintf("%s has no connection to some other nodes", m.Node)
	case r.pullsFromPeers(m):
		return fmt.Sprintf("%s cannot read from Kafka, and depends on the other nodes to keep up", m.Node)
	case !m.Whole:
		return fmt.Sprintf("%s does not have all its shards yet, or cannot tell", m.Node)
	case diskFull(m):
		return fmt.Sprintf("the disk of %s is full", m.Node)
	case r.stalled(m):
		return fmt.Sprintf("%s takes no writes", m.Node)
	}
	return ""
}

// neededForQuorum returns an empty list if writes go on without a node, and otherwise the reasons why they would not.
func (r *report) neededForQuorum(node dsv.NodeID, unfit map[dsv.NodeID]string) []string {
	remaining := r.minHolders(func(m dsv.MemberStatus) bool { return m.Node != node && unfit[m.Node] == "" })
	if remaining >= r.st.W {
		return []string{}
	}
	var reasons []string
	for _, m := range r.st.Members {
		if m.Node != node && unfit[m.Node] != "" {
			reasons = append(reasons, unfit[m.Node])
		}
	}
	if len(reasons) == 0 {
		// The status lists this finding nowhere else, so the message names its runbook.
		return []string{health.NoSpareHolder.Newf("writes need %d of %d nodes", r.st.W, r.st.N).Error()}
	}
	return reasons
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

// neededKeepers returns why a machine must run for its keepers: some node reaches one there, and has none to spare.
func (r *report) neededKeepers(machine string) (reasons []string) {
	for _, keeper := range r.survey.on(machine) {
		needs := func(m dsv.MemberStatus) bool { return m.KeyAtRisk && !r.survey.misses(r.nodeOf(m), keeper) }
		if i := slices.IndexFunc(r.st.Members, needs); keeper.role == roleKeeper && i >= 0 {
			reasons = append(reasons, fmt.Sprintf("%s runs %s, without which %s would need the key custodians to start",
				machine, keeper.name(), r.st.Members[i].Node))
		}
	}
	return reasons
}

// startHazards returns what could keep any node that starts now from catching up.
func (r *report) startHazards() (hazards []string) {
	h := r.Health
	if f := h.Find(health.LogTruncated); f != nil {
		hazards = append(hazards, f.Cause.Error())
	}
	if f := r.alarm(health.TopicsChanged); f != nil {
		hazards = append(hazards, "a node that starts now would not follow the log: "+f.Cause.Error())
	}
	if r.alarm(health.Lagging) != nil {
		hazards = append(hazards, "the node that answers is behind in reading the log: one that starts now might not catch up")
	}
	if !r.logWorks() || h.Has(health.LogClosed) {
		hazards = append(hazards, "the log does not answer, or is closed: a node that starts now cannot read what it missed")
	}
	if h.Has(health.LogDamaged) {
		hazards = append(hazards, "a part of the log is damaged: a node that starts with an empty disk cannot read it")
	}
	return hazards
}
