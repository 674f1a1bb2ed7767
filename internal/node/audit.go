package node

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
)

// auditName is the directory of the audit log in the data directory. It stays when the store is replaced.
const auditName = "audit"

func (n *Node) newAudit() *audit.Log {
	return audit.New(audit.Config{
		Node:         n.cfg.Node.ID,
		Cluster:      n.cfg.Cluster.ID,
		MemberKey:    n.creds.memberKey,
		Logger:       n.logger,
		Volume:       chain.Dir(filepath.Join(n.dir.path, auditName)),
		Detached:     n.detached,
		Room:         n.dir.hasRoomForAudit,
		Level:        n.formatLevel,
		Keep:         n.cfg.Audit.Keep,
		MaxBytes:     int64(n.cfg.Audit.MaxBytes),
		ReserveBytes: int64(n.cfg.Audit.ReserveBytes),
		Sync:         n.cfg.Audit.Sync,
	})
}

// formatLevel returns the cluster's level, or 0 while the node has no replica.
func (n *Node) formatLevel() format.Level {
	if rep := n.Replica(); rep != nil {
		return rep.Partitions.Config().Level
	}
	return 0
}

func (n *Node) openAudit(ctx context.Context, root *keeper.Root, st store.Store) {
	key := root.Derive("audit")
	defer key.Wipe()
	_ = store.View(ctx, st, func(tx store.Txn) error { // A store that cannot be read fails the next step.
		offset, _, err := control.ReadOffset(tx)
		if offset >= 0 && err == nil {
			n.audit.MarkStoreUsed()
		}
		return err
	})
	n.audit.Open(key)
}

// auditCluster returns this node's own client for the audit logs of the other members. It has no right to read their
// audit records.
func (n *Node) auditCluster() audit.Cluster { return n.peers.AuditCluster(peer.Proof{}, audit.Scope{}) }

// detached reports whether the node must write no files. A node whose directory was deleted or mounted over may have
// the last shards of some secrets, so it has to go on serving them.
func (n *Node) detached() bool {
	return n.dir.memory || n.diskless() || errors.Is(n.dir.checkSameDisk(), errOtherDisk)
}

// hasRoomForAudit reports whether the free space is well above the floor. The audit log grows only then, so that reads
// never make a node refuse writes.
func (d *dataDir) hasRoomForAudit() bool {
	free, floor := d.space()
	return free < 0 || free >= floor+floor/2
}

func (n *Node) auditUnseal(custodian string) {
	n.audit.RecordSealed(audit.Entry{Operation: dsv.AuditUnseal, Caller: audit.NamedCaller("custodian", custodian)})
}

// auditDropping returns the finding about audit records that were deleted before audit.keep had passed, or nil. Its
// cause is worded to follow the node's name.
func auditDropping(s audit.Status) *health.Finding {
	if !s.Dropping {
		return nil
	}
	return health.AuditDropping.Newf("has audit records only since %s, which is less than audit.keep. "+
		"Raise audit.max_bytes, or free disk space", s.Since.UTC().Format(time.RFC3339))
}

// auditUncopied returns the finding about audit records that would be lost with this node's disk, or nil.
func auditUncopied(s audit.Status) *health.Finding {
	switch {
	case s.Copying:
		return health.AuditUncopied.Newf("has %d audit records that no other node has yet", s.Uncopied)
	case s.Refused:
		return health.AuditUncopied.Newf("has %d audit records that no other node can copy", s.Uncopied)
	}
	return nil
}

// auditFindings returns the warnings about this node's audit records.
func (n *Node) auditFindings() []*health.Finding {
	s := n.audit.Status()
	found := []*health.Finding{auditDropping(s), auditUncopied(s)}
	return slices.DeleteFunc(found, func(f *health.Finding) bool { return f == nil })
}

func (n *Node) describeAudit(info *wire.Info) {
	s := n.audit.Status()
	info.AuditFailing = s.Failure != nil
	if f := auditUncopied(s); f != nil {
		addWarning(info, f)
		if s.Copying { // A Warning makes `dsvctl nodes may-stop` refuse, at nodes of any release.
			info.Warning = cmp.Or(info.Warning, f.Error())
		}
	}
	if f := auditDropping(s); f != nil {
		addWarning(info, f)
	}
}

func (n *Node) auditMetrics(add metrics.Add) {
	s := n.audit.Status()
	flag := map[bool]float64{true: 1}
	add("dsv_audit_failing", "1 while this node cannot write its audit log, and so gives readers no shards.",
		flag[s.Failure != nil], nil)
	add("dsv_audit_dropping", "1 if audit records that are younger than audit.keep are gone.", flag[s.Dropping], nil)
	add("dsv_audit_bytes", "Disk space of the audit log, with what is reserved.", float64(s.Bytes), nil)
	add("dsv_audit_copy_bytes", "Disk space of the copies of other audit logs.", float64(s.CopyBytes), nil)
	add("dsv_audit_uncopied", "Audit records on this node's disk that no other member has.", float64(s.Uncopied), nil)
	add("dsv_audit_records_total", "Records that this node's chain has got since it began.", float64(s.Records), nil)
	add("dsv_audit_missed_total", "Events that this node could not record.", float64(s.Missed), nil)
	add("dsv_audit_summed_total", "Events that were only counted, because their caller was over its budget.",
		float64(s.Summed), nil)
}
