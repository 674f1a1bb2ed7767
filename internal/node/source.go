package node

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxBackups is how many backups a node sends at a time.
const maxBackups = 2

// storeSource returns the source for the recovery protocol while the node has a store, but no replica.
func (n *Node) storeSource(o *openedParts) recovery.Source {
	return recovery.Source{
		Store:      o.store,
		ClusterID:  n.cfg.Cluster.ID,
		Partitions: n.follower.partitions.get(),
		Host:       sourceHost{n: n},
		Audit:      n.audit,
		Backups:    make(chan struct{}, maxBackups),
		Stored:     n.onBackupStored,
		Advise:     n.adviseBackupJob,
		JobKeyFile: n.jobKeyFile(),
		Backup: recovery.Backup{
			Cluster: n.cfg.Cluster.Name,
			Node:    n.cfg.Node.ID,
			Key:     o.backupKey,
			Member:  n.creds.memberKey,
			Shares:  n.custodians.exportShares,
			Zones:   n.files.zones,
		},
	}
}

// replicaSource returns a copy of s that also serves the requests that need a replica.
func (n *Node) replicaSource(s recovery.Source, rep *replica.Replica) *recovery.Source {
	s.Partitions = rep.Partitions.Count() // A node with an empty store may have learned the number meanwhile.
	s.Host = sourceHost{n: n, rep: rep}
	s.Replica = sourceReplica{rep: rep, n: n}
	return &s
}

// sourceHost implements recovery.Host.
type sourceHost struct {
	n   *Node
	rep *replica.Replica // nil while the node has none
}

func (h sourceHost) Follows() bool {
	lost := h.rep != nil && h.rep.Health.Has(health.LogLost)
	return !lost && h.n.follower.hasLog()
}

func (h sourceHost) NextLog(generation int) (recovery.Report, error) { return h.n.nextLog(generation) }

// sourceReplica implements recovery.Replica from the parts of a replica, and adds what only the node knows.
type sourceReplica struct {
	rep *replica.Replica
	n   *Node
}

func (r sourceReplica) Config() meta.Config               { return r.rep.Partitions.Config() }
func (r sourceReplica) StopOf(p dsv.Partition) state.Stop { return r.rep.Partitions.StopOf(p) }
func (r sourceReplica) Current() bool                     { return r.rep.Freshness.Current() }
func (r sourceReplica) Fresh(spare bool) bool             { return r.rep.Freshness.ProbeFresh(spare) }
func (r sourceReplica) Leave(generation int)              { r.rep.Leave(generation) }

func (r sourceReplica) VerifyBackup(id string, signed func(key []byte) bool) error {
	return r.rep.Settings.VerifyBackup(id, signed)
}

func (r sourceReplica) Append(p dsv.Partition, rec *metapb.Record, done func(int64, error)) error {
	return r.rep.Appender.Append(p, rec, done)
}

// InSync also requires the replica to be current, because a node that is isolated does not know what it lacks.
func (r sourceReplica) InSync() bool {
	return r.n.mayReportInSync() && r.rep.Freshness.InSync() && r.Current()
}

func (r sourceReplica) CanApply() error {
	if r.n.dir.isFull() {
		return fmt.Errorf("the disk of %s is full", r.rep.Member.Node)
	}
	return r.rep.Health.Refusal(health.StopsApplying)
}

func (r sourceReplica) MissingKeepers() int { return r.n.key.missingKeepers() }
