package status

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Config configures a Reporter. All fields but DiskSlow are required.
type Config struct {
	// These are parts of the node's replica.
	Member     replica.Member
	Log        *commitlog.Log
	Health     *health.Monitor
	Database   *replica.Database
	Partitions *replica.Partitions
	Identity   *replica.StoreIdentity
	Sync       *replica.SyncMonitor
	Clock      *replica.LogClock
	Inspector  *replica.Inspector

	Peers    *peer.Peers
	NodeView NodeView
	DiskSlow func() bool   // reports whether this node's disk takes far too long for each write
	Timeout  time.Duration // of one request; the waits of a report together stay below it
}

// NodeView is what a Reporter needs from the rest of the node.
type NodeView interface {
	// Self returns this node, without what the replica knows.
	Self() dsv.MemberStatus
	// Members returns the other members, as gossip and the peer connections see them.
	Members() []dsv.MemberStatus
	// Keepers returns the keepers of this node.
	Keepers() []dsv.KeeperStatus
	// Placement returns the zones in this node's configuration, and the active keepers.
	Placement() (placement.Zones, dsv.KeeperSet)
	// Findings returns what is wrong with this node, besides what its replica finds.
	Findings() []*health.Finding
	// Certificates returns the certificates that this node knows of.
	Certificates() []dsv.Certificate
	// MissingKeepers returns how many more keepers must hold a share before this node could restart by itself.
	MissingKeepers() int
	// LastInfo returns a member's response to the last poll, or nil. The caller must not change it.
	LastInfo(dsv.NodeID) *wire.Info
	// StartState returns what a member has gossiped about its start. Gossip works while the member is sealed.
	StartState(dsv.NodeID) StartState
	// Copy returns what a running member has gossiped about its copy of the log, or the zero Copy.
	Copy(dsv.NodeID) divergence.Copy
	// Backups records the backups that the members report, and returns all that this node knows of backups.
	Backups(answers map[dsv.NodeID]*wire.Info) Backups
}

// Reporter describes the cluster as this node sees it. It is safe for concurrent use.
type Reporter struct {
	cfg        Config
	exposure   *exposureCounter
	started    time.Time
	assessment health.Assessment
}

// New returns a Reporter.
func New(cfg Config) *Reporter {
	exposure := &exposureCounter{member: cfg.Member, db: cfg.Database, partitions: cfg.Partitions, timeout: cfg.Timeout / 8}
	return &Reporter{cfg: cfg, exposure: exposure, started: time.Now()}
}

// Report asks the log and the other members, and returns the status. The error is that of ctx, and the status is
// then as complete as time allowed.
func (rp *Reporter) Report(ctx context.Context) (dsv.Status, error) {
	return rp.report(ctx, countExposed)
}

func (rp *Reporter) report(ctx context.Context, e effort) (dsv.Status, error) {
	began := time.Now()
	r := rp.collect(ctx, e)
	brokers := newBrokerMap(r.usableReplicas(), &r.st)
	r.setMustRun(brokers)
	r.setDomains(brokers)
	r.st.Alarms = health.Messages(r.alarms)
	r.st.Warnings = health.Messages(r.warnings)
	r.st.Certificates = rp.cfg.NodeView.Certificates()
	assessment := &rp.assessment
	if ctx.Err() != nil { // An interrupted collection may have false findings, so it must not change the lasting assessment.
		assessment = new(health.Assessment)
	}
	r.st.Findings = assessment.Update(began, r.findings())
	return r.st, ctx.Err()
}

// collect gathers the facts, and derives the findings from them.
func (rp *Reporter) collect(ctx context.Context, e effort) *report {
	stats := rp.cfg.Inspector.Stats()
	r := &report{
		Config:  rp.cfg,
		effort:  e,
		started: rp.started,
		st: dsv.Status{
			Node:    rp.cfg.Member.Node,
			Quorum:  rp.cfg.Member.Quorum,
			Cluster: rp.cfg.Member.ClusterID,
			Store:   rp.cfg.Identity.ID().String(),
			Level:   int(stats.Level),
			Keepers: []dsv.KeeperStatus{},
			Log:     dsv.LogStatus{Brokers: []string{}},
		},
	}
	r.st.Protected = rp.cfg.Partitions.Protected()
	self := rp.cfg.NodeView.Self()
	self.Node = rp.cfg.Member.Node
	self.Level = format.Newest
	self.Shards, self.Holes, self.Staged = stats.Shards, stats.Missing, stats.Staged
	if self.State == "" {
		self.State = stateAlive
	}

	r.addLog(ctx, stats.Partitions, &self)
	r.addReplicaFindings(stats)
	r.localInfo = rp.cfg.Inspector.Info()
	self.Whole = r.localInfo.InSync && !rp.cfg.Peers.LacksNotes() && self.State == stateAlive
	self.Stalled = replica.Stalled(r.localInfo)
	self.SettingsRevision = r.localInfo.Settings
	r.cutOffFromKafka = rp.cfg.Health.Has(health.LogThroughPeers, health.LogCutOff)
	r.addMembers(ctx, self)
	r.addDisagreement()
	r.addSurvey()
	r.diagnose()
	r.setMargins()
	r.setState()
	if e == countExposed {
		r.add(rp.exposure.findings()...)
	} else {
		r.add(rp.exposure.lastFindings()...)
	}
	r.addUndecided()
	r.addExpiringTokens()
	r.addHeavyWriters()
	return r
}

// report is one status while it is being made.
type report struct {
	Config
	effort          effort
	started         time.Time // of the Reporter
	st              dsv.Status
	layout          placement.Layout
	localInfo       *wire.Info                // what this node's replica reports
	cutOffFromKafka bool                      // other holders read Kafka, and this node does not
	memberInfos     map[dsv.NodeID]*wire.Info // the responses of the other members
	contacts        []commitlog.BrokerContact
	survey          survey
	oneHost         bool              // all nodes have the same host
	cutOffMachine   string            // the machine that some others do not reach, or ""
	reasons         []*health.Finding // These explain the state, together with the alarms.
	alarms          []*health.Finding // These affect the state.
	warnings        []*health.Finding // These do not affect the state.
	longLived       []*health.Finding // These warnings may be intended and last for days or years, so they would hide new ones.
}

func (r *report) findings() []*health.Finding {
	return slices.Concat(r.reasons, r.alarms, r.warnings, r.longLived)
}

// add lists findings as warnings or as alarms, by their severity. It skips nil.
func (r *report) add(findings ...*health.Finding) {
	for _, f := range findings {
		switch {
		case f == nil:
		case f.Kind == health.ZoneUnsafe, f.Kind == health.TokenExpires:
			r.longLived = append(r.longLived, f)
		case f.Kind.Severity() <= health.Warning:
			r.warnings = append(r.warnings, f)
		default:
			r.alarms = append(r.alarms, f.AsAlarm())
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
	h := r.Health
	blocked := h.Find(health.StopsApplying)
	if blocked == nil { // Otherwise the checkpoint that replaces the first log records may not be applied yet.
		r.add(h.Find(health.LogTruncated))
	}
	if !h.Has(health.LogLost) {
		r.add(h.Find(health.LogClosed))
	}
	r.add(h.All(health.Reported)...)
	if f := h.Find(health.LogCutOff); f != nil {
		r.add(withOutage(f, r.Log.Outage()))
	}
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
	following := r.minHolders(func(m dsv.MemberStatus) bool { return r.responds(m) && !r.stalled(m) })
	if following >= max(r.st.K, r.st.N-r.st.K+1) {
		r.add(r.Health.Find(health.WriteUndecided))
	}
}
