package restore

import (
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// Options says which cluster to restore, and where.
type Options struct {
	setup.Options
	// Backups are those of the nodes, which all fit one fingerprint. There must be at least one.
	Backups []backupset.Backup
	// Practice marks the restored cluster as one that runs beside its original.
	Practice bool
	// AcceptsLosses admits a set that is much older than some of its backups.
	AcceptsLosses bool
}

// maxSpread is how much older than the newest backup a set may be unasked. Jobs take theirs within minutes.
const maxSpread = time.Hour

// request is what the operator has asked for. Its methods check the backups and complete the topology from them, before
// any file is made.
type request struct {
	Options
	out io.Writer

	byNode map[dsv.NodeID]backupset.Backup // set by checkBackups
	asOf   time.Time                       // see completeUntil
}

func (r *request) printf(format string, a ...any) { _, _ = fmt.Fprintf(r.out, format+"\n", a...) }

func (r *request) layout() setup.Layout { return setup.Layout{Dir: r.Dir} }

// makeDirectory checks the backups, and makes the files of their cluster. The caller closes the result.
func (r *request) makeDirectory() (*ClusterDirectory, error) {
	if err := r.adoptBackups(); err != nil {
		return nil, err
	}
	conf, _ := r.Backups[0].Config() // checkBackups has verified it.
	dir, err := setup.MakeForRestore(r.Options.Options, conf, r.out)
	if err != nil {
		return nil, err
	}
	return &ClusterDirectory{Directory: dir, request: r}, nil
}

// hadLog reports whether a log was begun with the directory's keys. New nodes with these keys would follow that log,
// and drop what their backups have.
func (r *request) hadLog() bool {
	return setup.Exists(r.layout().KnownConfigs()) || setup.Exists(r.layout().Token())
}

func (r *request) errHadLog() error {
	return failure.Conflict(r.Dir, "is the directory of a cluster that has already run: restore into a new directory, and with an empty Kafka")
}

// adoptBackups checks the backups, and completes the requested topology from them.
func (r *request) adoptBackups() error {
	r.Topology.FillDefaults()
	keepQuorumOf(&r.Topology, r.Backups[0])
	if err := r.checkBackups(); err != nil {
		return err
	}
	r.restoreZones()
	return nil
}

// checkBackups verifies that the backups are enough to restore one cluster with the requested topology. It takes that
// cluster's id, first CONFIG and fingerprint into the topology, and sets r.byNode and r.asOf.
func (r *request) checkBackups() error {
	if err := r.checkStillPractice(); err != nil {
		return err
	}
	r.byNode = map[dsv.NodeID]backupset.Backup{}
	first := r.Backups[0]
	for _, b := range r.Backups {
		clusterID := r.Topology.Cluster.ID
		if clusterID != "" && clusterID != b.ClusterID {
			return dsv.Invalid("BACKUP", b.File+" is from another cluster than the topology or the other backups")
		}
		if err := r.checkBackupTopology(b); err != nil {
			return err
		}
		r.Topology.Cluster.ID = b.ClusterID
		r.Topology.Config = base64.StdEncoding.EncodeToString(b.Configs[0])
		r.byNode[b.Node] = b
	}
	shared, err := backupset.Compare(r.Backups, r.printf)
	if err != nil {
		return err
	}
	r.Topology.Fingerprint = shared
	conf, _ := first.Config() // All backups have the same members, and so the same holders.
	fewest := conf.MinHolders(slices.Collect(maps.Keys(r.byNode)))
	if fewest < conf.Q.K {
		return dsv.Invalid("BACKUP", fmt.Sprintf("names backups of only %d nodes for some secrets, and %d are needed. "+
			"A node that was only added, or whose dsvctl member replace had not finished, does not count", fewest, conf.Q.K))
	}
	r.asOf = completeUntil(r.Backups, conf)
	if err := r.checkSpread(); err != nil {
		return err
	}
	return r.checkRestoredProtection()
}

// checkSpread refuses a set that one stale backup makes much older than the operator would think.
func (r *request) checkSpread() error {
	newest := slices.MaxFunc(r.Backups, func(a, b backupset.Backup) int { return a.Time.Compare(b.Time) })
	if r.AcceptsLosses || r.asOf.IsZero() || newest.Time.Sub(r.asOf) <= maxSpread {
		return nil
	}
	return failure.Conflict("the backups", fmt.Sprintf("restore only what was written until %s, although that of %s is from %s. "+
		"Add newer backups of other nodes, or accept the loss of the later writes with --newest",
		r.asOf.Format(time.RFC3339), newest.Node, newest.Time.Format(time.RFC3339)))
}

// completeUntil returns the latest time up to which k complete backups of each partition have all writes. It is zero if
// the backups form no such set.
func completeUntil(backups []backupset.Backup, conf meta.Config) time.Time {
	complete := map[dsv.NodeID]recovery.CompleteBackup{}
	for _, b := range backups {
		if b.Shortfall() == "" {
			complete[b.Node] = recovery.CompleteBackup{Time: b.Time, Coverage: b.Coverage}
		}
	}
	return recovery.RestorableUntil(complete, conf, time.Time{})
}

// checkBackupTopology refuses a topology under which the nodes would refuse each other, or look for shards on other
// nodes than b's cluster did.
func (r *request) checkBackupTopology(b backupset.Backup) error {
	was, err := b.Config()
	if err != nil {
		return dsv.Invalid("BACKUP", b.File+": "+err.Error())
	}
	t := &r.Topology
	t.KeepPartitions(was.Partitions)
	var differences string
	compare := func(what string, asked, had any) {
		if !reflect.DeepEqual(asked, had) {
			differences += fmt.Sprintf("\n  %s: %v in the topology, %v in the backup", what, asked, had)
		}
	}
	compare("cluster", t.Cluster.Name, was.Cluster)
	compare("nodes", t.Members(), was.Members)
	compare("n", t.Quorum.N, was.Q.N)
	compare("k", t.Quorum.K, was.Q.K)
	compare("w", t.Quorum.W, was.Q.W)
	compare("partitions", t.Log.Partitions, was.Partitions)
	if differences != "" {
		return dsv.Invalid("BACKUP", b.File+" differs in settings that a restore cannot change: "+
			"they must be the same in the topology and in all backups. See docs/operate/restore.md#if-the-restore-is-refused"+differences)
	}
	return nil
}

// printAsOf prints which writes the backups have.
func (r *request) printAsOf() {
	if r.asOf.IsZero() {
		r.printf("\nWARNING: too few backups are known to be complete, or secrets were moved or trimmed between them. " +
			"The last writes may be lost, and so may versions of any age whose shards are missing. " +
			"Add backups of other nodes if you have any, or use backups that were taken closer together.")
		return
	}
	r.printf("\nThe backups cover everything that was written until %s. Assume that later writes are lost.",
		r.asOf.Format("2006-01-02 15:04:05 MST"))
}

// logNumberAdvice keeps a restore from using the number of a log that its backups do not know.
func (r *request) logNumberAdvice() string {
	return fmt.Sprintf("The backups are of log %d. If the log was moved or rebuilt since, first write the number at the end of its "+
		"last topics into %s, so that no number is used twice.", r.Backups[0].Generation, setup.ShellWord(r.layout().UsedGeneration()))
}

// checkRestoredProtection settles what a restore will protect, before anything is made.
func (r *request) checkRestoredProtection() error {
	newest := slices.MaxFunc(r.Backups, func(a, b backupset.Backup) int { return len(a.Configs) - len(b.Configs) })
	conf, _ := newest.Config() // backupset.Compare has verified each chain.
	all, err := protect.AfterRestore(&r.Topology, conf)
	if err != nil || len(all) == 0 {
		return err
	}
	listed, _ := setup.ParseProtected(r.Topology.Protected) // protect.AfterRestore has read them.
	if unlisted := slices.DeleteFunc(slices.Clone(all), listed.Covers); len(unlisted) > 0 {
		r.printf("The backups protect %v, which the topology does not list. That protection is kept.", unlisted)
	}
	r.Topology.Protected = setup.FormatProtected(all) // They stay even if the node with the newest backup never starts.
	if later := slices.DeleteFunc(all, conf.Protected.Covers); len(later) > 0 {
		r.printf("WARNING: the backups are older than the protection of %v. "+
			"Nodes may have seen the values that come back there: replace them.", later)
	}
	return nil
}

// keepQuorumOf replaces a proposed quorum by that of a backup, since a restored cluster has it in any zones.
// It leaves a faulty backup to checkBackups.
func keepQuorumOf(t *setup.Topology, b backupset.Backup) {
	if was, err := b.Config(); err == nil && t.Proposed {
		t.Quorum = was.Q
		t.Proposed = false
	}
}
