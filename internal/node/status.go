package node

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gossip"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/badger"
)

// describe completes the Info that the replica reports to other nodes with what the rest of this node knows.
func (n *Node) describe(info *wire.Info) {
	info.KeyAtRisk = n.key.atRisk()
	info.TooFewKeepers = n.key.missingKeepers() > 0
	info.StaleKeepers = n.key.fileDiffers() && n.key.reshared()
	info.Keepers = n.key.keepersText()
	info.KeeperAlarm = len(n.key.keepers.Alarms()) > 0
	info.Custodians = n.custodians.activeGroup()
	info.DiskFree, info.DiskFloor = n.dir.space()
	info.Stopping = n.stopping.Load()
	info.Diskless = n.diskless()
	backup := n.backups.newestOf(n.cfg.Node.ID)
	info.BackupUs, info.BackupEra = backup.Micros, backup.MembershipHash
	if backup.Lost {
		info.BackupEra = lostEra
	}
	info.BackupCoverage = backup.Coverage
	info.BackupProtection = backup.ProtectionHash
	info.BackupOutdated = n.backupOutdated()
	n.describeStore(info)
	info.Zone = n.files.zones().Of(n.cfg.Node.ID)
	if n.creds.id != nil {
		info.TrustedCas = n.creds.id.TrustedCAs()
	}
	if f := n.startObstacle(); f != nil {
		info.Warning = f.Error()
	}
	n.describeAudit(info)
	if f := n.cacheDrift(); f != nil {
		addWarning(info, f)
	}
	if f := n.failingIssuers(); f != nil {
		addWarning(info, f)
	}
	if f := n.backupJobFinding(); f != nil {
		addWarning(info, f)
	}

	o := n.opened.Load()
	if o == nil {
		info.InSync = false
		return
	}
	info.Unreadable = o.repair.Unreadable()
	info.View = o.status.View()
	// A node that is in contact with too few others does not know what it lacks, so it must also be current.
	info.InSync = info.InSync && o.rep.Freshness.Current() && n.mayReportInSync()
}

// diskSlow reports whether the store is on this node's own disk, and that disk is far too slow.
func (o *openedParts) diskSlow() bool {
	onDisk, ok := o.store.(*badger.Store)
	return ok && onDisk.Slow()
}

// addWarning makes the status of other nodes, of any version, show a finding for the sender of info. The cause must be
// worded to follow the node's name.
//
// It cannot use info.Warning, which also means that the node might not start again and so must not be stopped: that
// would block the very restart that fixes the problem. info.ShownWarning has no such effect, but is displayed instead
// of info.Warning. So addWarning appends to the text that would have been displayed.
func addWarning(info *wire.Info, f *health.Finding) {
	shown := cmp.Or(info.ShownWarning, info.Warning)
	if shown == "" {
		info.ShownWarning = f.Error()
		return
	}
	info.ShownWarning = shown + ". It also " + f.Error()
}

// nodeView implements status.NodeView.
type nodeView struct{ n *Node }

func (p nodeView) Findings() []*health.Finding { return p.n.findings() }
func (p nodeView) Keepers() []dsv.KeeperStatus { return p.n.key.keepers.Status() }
func (p nodeView) MissingKeepers() int         { return p.n.key.missingKeepers() }

func (p nodeView) LastInfo(id dsv.NodeID) *wire.Info { return p.n.monitor.lastInfo(id) }

func (p nodeView) Placement() (placement.Zones, dsv.KeeperSet) {
	return p.n.files.zones(), p.n.key.keepers.ActiveSet()
}

func (p nodeView) StartState(id dsv.NodeID) status.StartState {
	gossiped := p.n.gossip.Member(id)
	return status.StartState{Level: format.Level(gossiped.Level), Waiting: gossiped.Waiting}
}

func (p nodeView) Copy(id dsv.NodeID) divergence.Copy {
	gossiped := p.n.gossip.Member(id)
	if gossiped.Status != gossip.Alive || !gossiped.Current {
		return divergence.Copy{}
	}
	return divergence.Copy{Node: id, Generation: int(gossiped.Generation), Stance: divergence.Stance(gossiped.Stance)}
}

func (p nodeView) Certificates() []dsv.Certificate {
	var all []dsv.Certificate
	for _, expiry := range p.n.certificateExpiries() {
		all = append(all, dsv.Certificate{Subject: expiry.Subject, Expires: dsv.Time{Time: expiry.At}})
	}
	return slices.Compact(all) // The brokers usually share one certificate.
}

func (p nodeView) Self() dsv.MemberStatus {
	var info wire.Info
	p.n.describe(&info)
	m := dsv.MemberStatus{Node: p.n.cfg.Node.ID, Addr: p.n.cfg.Self().API, Software: version.Software(), RootKey: p.n.key.id()}
	peer.SetStatus(&m, &info)
	return m
}

func (p nodeView) Members() []dsv.MemberStatus {
	var others []dsv.MemberStatus
	for _, m := range p.n.members.all() {
		if m.ID != p.n.cfg.Node.ID {
			others = append(others, p.member(m))
		}
	}
	return others
}

// member returns what gossip and the last poll know of another member. Unknown numbers are -1.
func (p nodeView) member(m config.Member) dsv.MemberStatus {
	gossiped := p.n.gossip.Member(m.ID)
	s := dsv.MemberStatus{
		Node:     m.ID,
		Addr:     m.API,
		State:    string(gossiped.Status),
		LastSeen: dsv.Time{Time: gossiped.LastSeen},
		Sealed:   gossiped.Sealed,
		Software: gossiped.Software,
		RTT:      dsv.MillisOf(p.n.pool.RTT(m.ID)),
		Lag:      -1,
		Shards:   -1,
		Holes:    -1,
		Staged:   -1,
		DiskFree: -1,
	}
	if answer := p.n.monitor.lastInfo(m.ID); answer != nil {
		s.Position = answer.Applied
	}
	return s
}
