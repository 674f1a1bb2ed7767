package replica

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// SyncMonitor compares this node's copy with those of the other nodes, because Kafka may withhold records from one
// node, or give it other ones. It stops a partition that k others contradict. In a partition only the holders count.
// docs/design/protocol-recovery.md has the rule, and tests/faults/model/forks.pml its model.
type SyncMonitor struct {
	*env
	db         *Database
	partitions *Partitions
	identity   *StoreIdentity
	health     *health.Monitor
	recent     *RecentRecords

	latest       atomic.Pointer[peerView]  // nil before the first call of Observe
	leftBehindAt atomic.Pointer[time.Time] // when k others first reported a later log, or nil
	followed     atomic.Bool               // this process has been up to date with an open log
}

// peerView is what the latest reports of the other nodes say about this node as a whole. It is never changed.
type peerView struct {
	following int // how many others still apply the control topic

	revision    uint64    // the revision of the settings that k others have
	behindSince time.Time // since when this node has lacked that revision
	// startRevision is the revision that n-w+1 others have, or k if that is fewer. It counts only until this node
	// has read the log, so that so few liars cannot stop a node that runs.
	startRevision uint64
	// missedRevision is the newest revision that any other has reported while this node was stuck, and 0 if it is
	// not stuck. So one liar can stop only a node whose own fault keeps it from reading the settings.
	missedRevision uint64
	stuckBy        *health.Finding // the fault that keeps it stuck
	// isolatedSince is since when fewer than k-1 others have vouched for this node's settings, or zero.
	isolatedSince time.Time
	wasVouchedFor bool // k-1 others have done so since this node's start

	diskHangs  bool // this node's disk hangs
	hangsAlone bool // and k others take writes

	peerClockLead time.Duration // the result of the function peerClockLead

	repairing []dsv.NodeID // the others that report wire.Info.Repairing
}

// view returns the latest peerView, which is zero before the first reports.
func (s *SyncMonitor) view() peerView {
	if v := s.latest.Load(); v != nil {
		return *v
	}
	return peerView{}
}

// Observe takes what the other nodes report of their copies now. Call it once a second.
func (s *SyncMonitor) Observe(from map[dsv.NodeID]*wire.Info) {
	conf := s.partitions.Config()
	for i, p := range s.inReportOrder() {
		voters := conf.Members
		if i < len(conf.Holders) {
			voters = conf.Holders[i]
		}
		others := statusesOf(voters, from, i)
		self := lists.Count(voters, func(m dsv.NodeID) bool { return m == s.node })
		s.compare(p, others, electorate{k: s.quorum.K, holders: len(voters), self: self})

		readers := lists.Count(s.partitions.votersOf(p.id), func(m dsv.NodeID) bool { return reportsKafka(from[m], i) })
		p.kafkaReaders.Store(int64(readers))
		offsets := lists.Map(statusesOf(conf.Members, from, i), (*wire.PartitionStatus).GetOffset)
		s.recent.release(p.id, nthLargest(offsets, max(1, len(conf.Members)-1)))
	}

	reports := slices.Collect(maps.Values(from))
	if lists.Count(reports, s.followsLaterLog) >= s.quorum.K {
		s.leftBehindAt.CompareAndSwap(nil, new(time.Now()))
	}
	if s.partitions.control.caughtUp.Load() && !s.partitions.logLost() {
		s.followed.Store(true)
	}
	next := s.nextView(s.view(), reports)
	for node, report := range from {
		if report.GetRepairing() {
			next.repairing = append(next.repairing, node)
		}
	}
	s.latest.Store(&next)
	if next.missedRevision > s.partitions.Tokens().Revision() {
		s.db.makeRoomToRevoke()
	}
}

// statusesOf returns the ith partition status of those members that have reported one.
func statusesOf(members []dsv.NodeID, reports map[dsv.NodeID]*wire.Info, i int) []*wire.PartitionStatus {
	var reported []*wire.PartitionStatus
	for _, m := range members {
		if statuses := reports[m].GetPartitions(); i < len(statuses) {
			reported = append(reported, statuses[i])
		}
	}
	return reported
}

// reportsKafka reports whether a member reads the partition of its ith status from Kafka.
func reportsKafka(report *wire.Info, i int) bool {
	statuses := report.GetPartitions()
	return i < len(statuses) && statuses[i].GetReadsKafka()
}

func (s *SyncMonitor) followsLaterLog(report *wire.Info) bool {
	return slices.ContainsFunc(report.GetPartitions(), func(status *wire.PartitionStatus) bool {
		return generationOf(status.GetOffset()) > int64(s.log.Generation())
	})
}

func (s *SyncMonitor) nextView(old peerView, reports []*wire.Info) peerView {
	q := s.quorum
	v := peerView{
		following:     lists.Count(reports, func(i *wire.Info) bool { return !i.GetSettingsStopped() }),
		behindSince:   time.Now(),
		diskHangs:     s.health.Has(health.DiskHangs),
		peerClockLead: peerClockLead(reports),
	}
	if v.diskHangs && old.diskHangs { // If all disks hang, the others have noticed that by the second report.
		takesWrites := func(i *wire.Info) bool { return !i.GetSettingsStopped() && !Stalled(i) }
		v.hangsAlone = lists.Count(reports, takesWrites) >= q.K
	}

	revisions := lists.Map(reports, func(i *wire.Info) int64 { return int64(i.GetSettings()) })
	revisionOf := func(nodes int) uint64 {
		revision := nthLargest(revisions, nodes)
		if revision <= s.log.FirstOffset() { // What an earlier log had beyond the start of this one was given up.
			return 0
		}
		return uint64(revision)
	}
	v.revision = revisionOf(q.K)
	v.startRevision = max(old.startRevision, revisionOf(min(q.K, q.N-q.W+1)))
	v.stuckBy = s.findStuck()
	if v.stuckBy != nil {
		v.missedRevision = max(old.missedRevision, revisionOf(1))
	}
	own := s.partitions.Tokens().Revision()
	if old.revision > own {
		v.revision = max(v.revision, old.revision)
		v.behindSince = old.behindSince
	}

	vouches := func(i *wire.Info) bool { return len(i.GetPartitions()) > 0 && i.GetSettings() <= own }
	if lists.Count(reports, vouches) < q.K-1 {
		v.isolatedSince = cmp.Or(old.isolatedSince, time.Now())
	}
	v.wasVouchedFor = old.wasVouchedFor || v.isolatedSince.IsZero()
	return v
}

// findStuck returns the fault of this node that keeps it from applying a revocation, or nil. A node that is short of
// space may not restart for a new log.
func (s *SyncMonitor) findStuck() *health.Finding {
	if s.partitions.logLost() {
		return s.health.Find(health.StopsApplying, health.DiskLow)
	}
	return s.health.Find(health.StopsApplying)
}

// compare checks a partition against the statuses of the other holders that have answered.
func (s *SyncMonitor) compare(p *partitionState, others []*wire.PartitionStatus, e electorate) {
	lost := lists.Count(others, func(status *wire.PartitionStatus) bool {
		return status.GetLost() && generationOf(status.GetOffset()) == int64(s.log.Generation())
	})
	p.lossReported.Store(lost > 0)
	recognized := func() bool { return p == s.partitions.control || s.identity.recognized(p.id) }
	outvoted := p.observe(others, e, recognized)
	switch {
	case lost >= e.k: // Nobody can write there, and this node does not read the newest state.
		s.partitions.stopForPeers(p, stopLostElsewhere)
	case outvoted:
		s.partitions.stopForPeers(p, stopOutvoted)
	}
}

// inReportOrder returns the partitions by id, and then the control topic.
func (s *SyncMonitor) inReportOrder() []*partitionState {
	return append(slices.Clip(s.partitions.data), s.partitions.control)
}

// PartitionStatuses returns how far this node is in each partition, and then in the control topic.
func (s *SyncMonitor) PartitionStatuses() []*wire.PartitionStatus {
	var statuses []*wire.PartitionStatus
	for _, p := range s.inReportOrder() {
		p.mu.Lock()
		head, at, digest := p.head, p.digestOffset, p.digests[p.digestOffset]
		p.mu.Unlock()
		stop := p.currentStop()
		if stop.Stopped() { // A partition that has stopped has no vote.
			head.Digest = [32]byte{}
			digest = [32]byte{}
		}
		statuses = append(statuses, &wire.PartitionStatus{
			Partition:    uint32(p.id),
			Offset:       head.Offset,
			HeadDigest:   head.Digest[:],
			DigestOffset: at,
			Digest:       digest[:],
			Lost:         stop.Reason == state.RecordsLost,
			ReadsKafka:   s.partitions.readsKafka(p),
		})
	}
	return statuses
}

// Differs reports whether another node has another state than this one at the same offset.
func (s *SyncMonitor) Differs(status *wire.PartitionStatus) bool {
	p := s.partitions.find(status.GetPartition())
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_, differs := p.match(status)
	return differs
}

// Behind reports whether this node lacks what k others had applied some seconds ago, as it does at a stale leader.
func (s *SyncMonitor) Behind(id dsv.Partition) bool { return s.partitions.get(id).behind() }

// Confirmed reports whether so many holders have confirmed this store's state that any k others include one of them.
// So no k nodes have versions that this store has never heard of.
func (s *SyncMonitor) Confirmed() bool {
	return !slices.ContainsFunc(s.partitions.all, func(p *partitionState) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return !p.comparison.confirmed()
	})
}

// peersShowCurrent reports whether, in every partition, k-1 others have answered and show this node to be up to date. A
// partition that has stopped passes only if the log has lost records that this node has.
func (s *SyncMonitor) peersShowCurrent() bool {
	for _, p := range s.partitions.all {
		p.mu.Lock()
		reports := len(p.comparison.last)
		p.mu.Unlock()
		if reports < s.quorum.K-1 || p.outOfSync() {
			return false
		}
		if stop := p.currentStop(); stop.Stopped() && stop.Reason != state.RecordsLost {
			return false
		}
	}
	return true
}

var errLeftBehind = dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged,
	"the others follow a newer log than this node. Its log output says why; otherwise check log.brokers")

// restartWindow is how long the members take at most to restart in turn for a new log.
const restartWindow = 10 * time.Second

// leftBehind reports whether k others have reported a later log.
func (s *SyncMonitor) leftBehind() bool { return s.leftBehindAt.Load() != nil }

// readsOldLog reports whether this node is left behind, and must not serve: its state is old, and nobody else would
// read what it appends. One that has seen its log end may wait for its turn to restart, because reads need it meanwhile.
func (s *SyncMonitor) readsOldLog() bool {
	since := s.leftBehindAt.Load()
	if since == nil {
		return false
	}
	awaitsTurn := s.followed.Load() && s.partitions.logLost() && time.Since(*since) < restartWindow
	return !awaitsTurn
}
