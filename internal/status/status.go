package status

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/health"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/replica"
)

// Config configures a Reporter. All fields are required.
type Config struct {
	Replica *replica.Replica
	Peers   *peer.Peers
	Probe   Probe
	Timeout time.Duration // of one request; the waits of a report together stay below it
}

// Probe is what a Reporter asks of the rest of the node.
type Probe interface {
	// Self returns this node, without what the replica knows.
	Self() dsv.MemberStatus
	// Members returns the other members, as gossip and the peer connections see them.
	Members() []dsv.MemberStatus
	// Keepers returns the keepers of this node.
	Keepers() []dsv.KeeperStatus
	// Findings returns what is wrong with this node, besides what its replica finds.
	Findings() []*health.Finding
	// Certificates returns the certificates that this node knows of.
	Certificates() []dsv.Certificate
}

// Reporter describes the cluster as this node sees it. It is safe for concurrent use.
type Reporter struct {
	cfg    Config
	thefts *theftCounter
}

// New returns a Reporter.
func New(cfg Config) *Reporter {
	return &Reporter{cfg: cfg, thefts: &theftCounter{rep: cfg.Replica, patience: cfg.Timeout / 8}}
}

// Report asks the log and the other members, and returns the status. The error is that of ctx, and the status is
// then as complete as time allowed.
func (rp *Reporter) Report(ctx context.Context) (dsv.Status, error) {
	rep := rp.cfg.Replica
	stats := rep.Stats()
	r := &report{
		Config: rp.cfg,
		st: dsv.Status{
			Node:    rep.Node(),
			Quorum:  rep.Quorum(),
			Cluster: rep.ClusterID(),
			Store:   rep.Identity().ID().String(),
			Level:   int(stats.Level),
			Keepers: []dsv.KeeperStatus{},
			Log:     dsv.LogStatus{Brokers: []string{}},
		},
	}
	self := rp.cfg.Probe.Self()
	self.Node = rep.Node()
	self.Level = meta.Level
	self.Shards, self.Holes, self.Staged = stats.Shards, stats.Missing, stats.Staged
	if self.State == "" {
		self.State = stateAlive
	}

	r.addLog(ctx, stats.Partitions, &self)
	r.addReplicaFindings(stats)
	self.Whole = rep.Whole() && self.State == stateAlive
	self.Stalled = rep.Health().Has(health.StallsWrites)
	r.addMembers(ctx, self)
	r.setState()
	r.setMustRun()
	r.add(rp.thefts.findings()...)
	r.addUndecided()

	r.st.Alarms = health.Messages(r.alarms)
	r.st.Warnings = health.Messages(r.warnings)
	r.st.Findings = health.Describe(slices.Concat(r.reasons, r.alarms, r.warnings))
	r.st.Certificates = rp.cfg.Probe.Certificates()
	return r.st, ctx.Err()
}

// report is one status while it is being made.
type report struct {
	Config
	st       dsv.Status
	reasons  []*health.Finding // They explain the state, together with the alarms.
	alarms   []*health.Finding // They count for the state.
	warnings []*health.Finding // They do not.
}

// add lists findings as warnings or as alarms, by their severity. It skips nil.
func (r *report) add(findings ...*health.Finding) {
	for _, f := range findings {
		switch {
		case f == nil:
		case f.Kind.Severity() <= health.Warning:
			r.warnings = append(r.warnings, f)
		default:
			r.alarms = append(r.alarms, f)
		}
	}
}

// alarm returns the first alarm of a kind, or nil.
func (r *report) alarm(kind *health.Kind) *health.Finding {
	i := slices.IndexFunc(r.alarms, func(f *health.Finding) bool { return f.Kind == kind })
	if i < 0 {
		return nil
	}
	return r.alarms[i]
}

// addReplicaFindings adds what this node's replica finds wrong.
func (r *report) addReplicaFindings(stats replica.Stats) {
	h := r.Replica.Health()
	blocked := h.Find(health.StopsApplying)
	if blocked == nil { // Otherwise the checkpoint that replaces the first records may be among the unread ones.
		r.add(h.Find(health.LogTruncated))
	}
	if !h.Has(health.LogLost) {
		r.add(h.Find(health.LogClosed))
	}
	r.add(h.All(health.Reported)...)
	// AllPartitionsStopped would repeat LogDamaged.
	if f := h.Find(health.PreventsServing); f != nil && f.Kind != health.AllPartitionsStopped {
		r.add(f)
	}
	r.add(blocked)
	if stats.Damaged > 0 {
		r.add(health.ShardsDamaged.Newf("%d damaged shard rows were read on this node since its start", stats.Damaged))
	}
}

// addUndecided warns of an overdue transaction, but only while enough holders follow the log to confirm its expiry.
func (r *report) addUndecided() {
	following := r.fewest(func(m dsv.MemberStatus) bool { return r.answers(m) && !r.stalled(m) })
	if following >= max(r.st.K, r.st.N-r.st.K+1) {
		r.add(r.Replica.Health().Find(health.WriteUndecided))
	}
}
