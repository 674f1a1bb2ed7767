package status

import (
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/wire"
)

// Backups is what a node knows of the cluster's backups.
type Backups struct {
	Newest     map[dsv.NodeID]time.Time // the newest complete backup of each node
	Restorable time.Time                // see dsv.BackupStatus
	NoSet      bool                     // enough nodes have made backups since, but these cannot be restored together
	Outdated   []dsv.NodeID             // the members whose keys or CONFIG have changed since their newest backup
	MaxAge     time.Duration            // 0 if the node expects no backups

	OtherMembers bool          // the set of Restorable is from before a change of the members, their partitions or the log
	Unprotected  dsv.Protected // the protected prefixes that no set of backups is known to contain
	Practice     bool          // the cluster was restored for practice, and gives no backups
}

// addBackups adds the ages of the backups. A node that knows of no restorable set waits MaxAge from its start before it
// warns, since it or the cluster may be new.
func (r *report) addBackups(answers map[dsv.NodeID]*wire.Info) {
	b := r.NodeView.Backups(answers)
	r.st.Backup = dsv.BackupStatus{Restorable: dsv.Time{Time: b.Restorable}, MaxAge: dsv.MillisOf(b.MaxAge)}
	for i := range r.st.Members {
		m := &r.st.Members[i]
		m.LastBackup = dsv.Time{Time: b.Newest[m.Node]}
	}
	switch {
	case b.Practice:
		r.add(health.Practice.Newf("this cluster was restored for practice, so you cannot change its configuration or back it up"))
	case b.MaxAge == 0:
	case b.Restorable.IsZero() && time.Since(r.started) > b.MaxAge:
		r.add(health.BackupOld.Newf("too few backups are known to restore the cluster: a restore needs backups of %d nodes", r.st.K))
	default:
		r.add(b.Problem())
	}
}

// Problem returns what is wrong with the newest set of backups, or nil. It does not report that there never was a set.
func (b Backups) Problem() *health.Finding {
	const runJobs = "The backup jobs from dsvctl install fix this within minutes, unless dsvctl doctor --dir DIR finds that one fails. " +
		"If you have jobs of your own, run them all now, at the same time."
	known := !b.Restorable.IsZero()
	since := b.Restorable.UTC().Format(time.RFC3339)
	switch {
	case known && len(b.Unprotected) > 0:
		return health.BackupOld.Newf("the newest set of backups, from %s, lacks a protected prefix: a restore may bring %v back unprotected",
			since, b.Unprotected).WithNext(runJobs)
	case known && time.Since(b.Restorable) > b.MaxAge:
		return health.BackupOld.Newf("the newest complete set of backups is from %s, and backup.max_age is %v", since, b.MaxAge)
	case b.NoSet:
		return health.BackupOld.Newf("the newest backups do not fit together: a restore may lose secrets that were moved or trimmed between them").
			WithNext(runJobs + " During an upgrade, upgrade the nodes that they back up first.")
	case known && len(b.Outdated) > 0:
		nodes := strings.Join(lists.Map(b.Outdated, func(id dsv.NodeID) string { return string(id) }), ", ")
		return health.BackupOld.Newf("the backups of %s are from before a change of the keys, members, "+
			"format level or Kafka log", nodes).WithNext(runJobs)
	case b.OtherMembers:
		return health.BackupOld.Newf("the newest complete set of backups, from %s, is from before a change of the members or Kafka log, "+
			"so a restore may need the backups of a node that has left", since).
			WithNext("Keep those backups until there is a new set. Check that enough of the present nodes have a backup job.")
	}
	return nil
}
