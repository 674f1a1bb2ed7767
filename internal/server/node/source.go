package node

import (
	"fmt"

	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/server/replica"
)

// maxBackups is how many backups a node sends at a time.
const maxBackups = 2

// storeSource returns what answers the recovery protocol while the node has a store, but no replica.
func (n *Node) storeSource(o *opened) recovery.Source {
	return recovery.Source{
		Store:      o.store,
		ClusterID:  n.cfg.Cluster.ID,
		Partitions: n.follower.partitions.get(),
		Host:       sourceHost{n: n},
		Audit:      n.audit,
		Backups:    make(chan struct{}, maxBackups),
		Stored:     n.noteBackup,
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

// replicaSource returns a copy of s that also answers the questions that need a replica.
func (n *Node) replicaSource(s recovery.Source, rep *replica.Replica) *recovery.Source {
	s.Partitions = rep.Partitions() // A node with an empty store may have learned the number meanwhile.
	s.Host = sourceHost{n: n, rep: rep}
	s.Replica = sourceReplica{Replica: rep, n: n}
	return &s
}

// sourceHost implements recovery.Host.
type sourceHost struct {
	n   *Node
	rep *replica.Replica // nil while the node has none
}

func (h sourceHost) Follows() bool {
	lost := h.rep != nil && h.rep.Health().Has(health.LogLost)
	return !lost && h.n.follower.hasLog()
}

func (h sourceHost) NextLog(generation int) (recovery.Report, error) { return h.n.nextLog(generation) }

// sourceReplica implements recovery.Replica. It adds what only the node knows to the answers of its replica.
type sourceReplica struct {
	*replica.Replica
	n *Node
}

// Whole also requires the replica to be current, because a node that is isolated does not know what it lacks.
func (r sourceReplica) Whole() bool { return r.n.settled() && r.Replica.Whole() && r.Current() }

func (r sourceReplica) CanApply() error {
	if r.n.dir.isFull() {
		return fmt.Errorf("the disk of %s is full", r.Node())
	}
	return r.Health().Refusal(health.StopsApplying)
}

func (r sourceReplica) MissingKeepers() int { return r.n.key.missingKeepers() }
