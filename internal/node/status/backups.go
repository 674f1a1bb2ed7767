package status

import (
	"cmp"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Backups is what a node knows of the cluster's backups.
type Backups struct {
	Newest     map[dsv.NodeID]time.Time // the newest complete backup of each node, unless it is lost
	Lost       map[dsv.NodeID]time.Time // the newest backups that their jobs cannot read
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
		r.add(cmp.Or(b.Problem(), b.weakness(r.Partitions.Config())))
	}
}

// weakness returns which recent backups are lost, or that the loss of one more would leave no set. It is nil otherwise.
func (b Backups) weakness(conf meta.Config) *health.Finding {
	var recent, lost, lacking []dsv.NodeID
	for _, node := range conf.Members {
		switch owned, _ := conf.PartitionCounts(node); {
		case time.Since(b.Newest[node]) <= b.MaxAge:
			recent = append(recent, node)
		case time.Since(b.Lost[node]) <= b.MaxAge:
			lost = append(lost, node)
		case owned > 0:
			lacking = append(lacking, node)
		}
	}
	switch {
	case len(lost) > 0:
		return health.BackupOld.Newf("the newest backup of %s cannot be read, and does not count until its job has replaced it", placement.Join(lost))
	case b.Restorable.IsZero() || len(lacking) == 0 || conf.MinHolders(recent) > conf.Q.K:
		return nil
	}
	places := lists.Map(lacking, func(node dsv.NodeID) string { return string(node) + "=PLACE" })
	return health.NoSpareBackup.Newf("only %s have recent backups, so the loss of one place leaves too few for a restore", placement.Join(recent)).
		WithNext("Give more nodes a place: dsvctl install --dir DIR --backups " + strings.Join(places, ",") +
			". With the Helm chart or jobs of your own, add a job for each.")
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
		return health.BackupOld.Newf("the backups of %s are from before a change of the keys, members, "+
			"format level or Kafka log", placement.Join(b.Outdated)).WithNext(runJobs)
	case b.OtherMembers:
		return health.BackupOld.Newf("the newest complete set of backups, from %s, is from before a change of the members or Kafka log, "+
			"so a restore may need the backups of a node that has left", since).
			WithNext("Keep those backups until there is a new set. Check that enough of the present nodes have a backup job.")
	}
	return nil
}
