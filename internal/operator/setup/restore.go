package setup

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
)

// restoreByHand makes the directory of a restore, and prints the steps that follow.
func (r *Runner) restoreByHand() error {
	if r.hadLog() {
		return r.errHadLog()
	}
	if err := r.adoptBackups(); err != nil {
		return err
	}
	if err := r.makeDirectory(); err != nil {
		return err
	}
	defer r.unlock()
	if err := r.noteRestore(); err != nil {
		return err
	}
	r.tellMachines()
	r.tellAsOf()
	protected, _ := ParseProtected(r.t.Protected) // The topology was checked.
	r.tellRestoredProtection(protected)
	r.tellSteps()
	r.tellPractice()
	return r.tellPeople()
}

// hadLog reports whether a log was begun with the directory's keys. New nodes with these keys would follow that log,
// and drop what their backups have.
func (r *Runner) hadLog() bool { return exists(r.lay.known()) || exists(r.lay.Token()) }

func (r *Runner) errHadLog() error {
	return conflict(r.Dir, "is the directory of a cluster that has had a log: restore into a new directory, and with an empty Kafka")
}

// adoptBackups checks the backups, and completes the requested topology from them.
func (r *Runner) adoptBackups() error {
	r.Topology.fill()
	r.Topology.keepQuorumOf(r.Restore[0])
	if err := r.checkBackups(); err != nil {
		return err
	}
	r.restoreZones()
	return nil
}

// checkBackups verifies that Options.Restore is enough to restore one cluster with the requested topology. It takes that
// cluster's id, first CONFIG and fingerprint into the topology, and sets r.backups and r.asOf.
func (r *Runner) checkBackups() error {
	if err := r.checkStillPractice(); err != nil {
		return err
	}
	r.backups = map[dsv.NodeID]Backup{}
	first := r.Restore[0]
	for _, b := range r.Restore {
		clusterID := r.Topology.Cluster.ID
		if clusterID != "" && clusterID != b.ClusterID {
			return dsv.Invalid("BACKUP", b.File+" is of another cluster than the topology or the backups before it")
		}
		if err := r.checkBackupTopology(b); err != nil {
			return err
		}
		r.Topology.Cluster.ID = b.ClusterID
		r.Topology.Config = base64.StdEncoding.EncodeToString(b.Configs[0])
		r.backups[b.Node] = b
	}
	shared, err := CompareBackups(r.Restore, r.say)
	if err != nil {
		return err
	}
	r.Topology.Fingerprint = shared
	conf, _ := first.Config() // All backups have the same members, and so the same holders.
	fewest := conf.Fewest(slices.Collect(maps.Keys(r.backups)))
	if fewest < conf.Q.K {
		return dsv.Invalid("BACKUP", fmt.Sprintf("names backups of only %d nodes for some secrets, and it takes %d. "+
			"A node that was added, or whose dsvctl member replace had not ended, owns none", fewest, conf.Q.K))
	}
	r.asOf = completeUntil(r.Restore, conf)
	return r.checkRestoredProtection()
}

// completeUntil returns the latest time up to which k complete backups of each partition have all writes. It is zero if
// the backups form no such set.
func completeUntil(backups []Backup, conf meta.Config) time.Time {
	complete := map[dsv.NodeID]recovery.Complete{}
	for _, b := range backups {
		if b.Gap() == "" {
			complete[b.Node] = recovery.Complete{Time: b.Time, Coverage: b.Coverage}
		}
	}
	return recovery.RestorableUntil(complete, conf, time.Time{})
}

// checkBackupTopology refuses a topology under which the nodes would refuse each other, or look for shards on other
// nodes than b's cluster did.
func (r *Runner) checkBackupTopology(b Backup) error {
	was, err := b.Config()
	if err != nil {
		return dsv.Invalid("BACKUP", b.File+": "+err.Error())
	}
	t := &r.Topology
	t.keepPartitions(was.Partitions)
	var differences string
	compare := func(what string, asked, had any) {
		if !reflect.DeepEqual(asked, had) {
			differences += fmt.Sprintf("\n  %s: %v in the topology, %v in the backup", what, asked, had)
		}
	}
	compare("cluster", t.Cluster.Name, was.Cluster)
	compare("nodes", t.members(), was.Members)
	compare("n", t.Quorum.N, was.Q.N)
	compare("k", t.Quorum.K, was.Q.K)
	compare("w", t.Quorum.W, was.Q.W)
	compare("partitions", t.Log.Partitions, was.Partitions)
	if differences != "" {
		return dsv.Invalid("BACKUP", b.File+" differs in what a restore cannot change: the topology must name the same, "+
			"and so must the other backups. See docs/runbooks/restore-refused.md"+differences)
	}
	return nil
}

// noteRestore notes the restore in the directory, and that the log has had its first records, so that nobody writes
// those again. It does not copy the backups into the directory: side by side with the custodians' keys they would give
// away every secret.
func (r *Runner) noteRestore() error {
	var notes []byte // see restoreNoted
	for _, n := range r.t.Nodes {
		notes = fmt.Appendf(notes, "%x\n", r.memberKey(n.ID))
		if b, ok := r.backups[n.ID]; ok {
			notes = fmt.Appendln(notes, n.ID, backupNote(b))
		}
	}
	if r.Practice {
		notes = fmt.Appendln(notes, practiceNote)
	}
	notesErr := identity.WriteWhole(r.lay.restored(), notes, 0o600)
	progressErr := identity.WriteWhole(r.lay.progress(), []byte(complete+"\n"), 0o600)
	if err := errors.Join(notesErr, progressErr, r.writeRestoredNodes()); err != nil || !r.Bundles {
		return err
	}
	return r.writeBundles() // The notes give them their hold.
}

// backupNote is the word by which the directory remembers a backup. A node deletes its backup once it has read it.
func backupNote(b Backup) string { return "sha256:" + b.SHA256 }

// tellAsOf says which writes the backups have.
func (r *Runner) tellAsOf() {
	if r.asOf.IsZero() {
		r.say("\nWARNING: too few backups are known to be complete, or secrets were moved or trimmed between them. " +
			"Where they lack shards, versions of any age may be lost; else the last writes. " +
			"Add backups of other nodes if there are some, or take ones that are closer in time.")
		return
	}
	r.say("\nEnough backups have what was written until %s: count the rest as lost.",
		r.asOf.Format("2006-01-02 15:04:05 MST"))
}

// logNumberAdvice keeps a restore from using the number of a log that its backups do not know.
func (r *Runner) logNumberAdvice() string {
	return fmt.Sprintf("The backups are of log %d. If the log was moved or rebuilt since, first write the number at the end of its "+
		"last topics into %s, so that no number is used twice.", r.Restore[0].Generation, ShellWord(r.lay.used()))
}

// UnsealLine returns the command with which each old custodian unseals the nodes of a restore.
func (l Layout) UnsealLine() string {
	return "dsvctl unseal KEY_FILE --cluster " + ShellWord(l.restoredNodes())
}

// tellSteps prints the steps that bring the secrets back by hand.
func (r *Runner) tellSteps() {
	r.say("\nTo bring the secrets back, repeat this command with --install --with OPERATOR_KEY, which does all through SSH. " +
		"Or take these steps (docs/operate/restore.md):")
	r.say("1. Give each machine its files, by hand or with dsvctl install --dir %s, which starts the keepers and the brokers "+
		"of dsv-kafka, but no node. There, as the user of the node, fetch its backup:", ShellWord(r.Dir))
	var restored []string
	for _, n := range r.t.Nodes {
		if b, ok := r.backups[n.ID]; ok {
			restored = append(restored, string(n.ID))
			r.say("   %s  dsvctl backup get %s --sha256 %s --out DATA_DIR", n.ID, ShellWord(b.File), b.SHA256)
		}
	}
	r.say("   Each other node needs an empty data directory: move an old one to a safe place. " +
		"Once the keepers and the brokers run, start all nodes: systemctl enable --now dsvnode")
	r.say("2. Enough of the old cluster's key custodians open the nodes that have a backup, each with the old key:")
	r.say("   %s", r.lay.UnsealLine())
	r.say("3. Make the new log, once no node says \"reading the backup\" in /readyz. Then the nodes serve.")
	r.say("   dsvctl log rebuild --dir %s --with OPERATOR_KEY --trust %s", ShellWord(r.Dir), strings.Join(restored, ","))
	r.say("   --trust is your word that nobody has forged these backups. If in doubt, read docs/operate/restore.md first.")
	r.say("   ALL OLD TOKENS ARE REVOKED for good, and programs get 401, unless you add --keep-token ID,ID. " +
		"--keep-token list shows them. The command makes two new tokens.")
	if len(r.Topology.Protected) > 0 {
		r.say("   %s", endToEndAdvice)
	}
	r.say("   %s", r.logNumberAdvice())
	r.say("4. Give the key custodians the NEW keys below. From step 2 on, their old keys open only the old backups.")
}

const endToEndAdvice = "Keep no end-to-end token that a node has seen: status will not warn of it any more."

// restoring reports whether dsvctl restore has made the directory, and no rebuild is known to have completed its log.
// A rebuild remembers the CONFIGs of the backups before it writes, so only one with the new keys proves that.
func (r *Runner) restoring() bool {
	configs, _, err := r.known()
	return err == nil && r.midRestore(configs)
}

// restoredNodes is PeopleCluster with only the nodes that begin with a backup.
func (l Layout) restoredNodes() string { return filepath.Join(l.Dir, "people", "restored.yaml") }

// writeRestoredNodes writes the cluster as the old custodians need it. Nodes without a backup never knew their keys.
func (r *Runner) writeRestoredNodes() error {
	c, err := r.writePeopleCluster()
	if err != nil {
		return err
	}
	c.Partial = true
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n people.Node) bool {
		_, hasBackup := r.backups[n.ID]
		return !hasBackup
	})
	const head = "# The nodes that have a backup. Use this file only for dsvctl unseal during the restore.\n"
	return r.writeYAML(r.lay.restoredNodes(), head, map[string]any{"cluster": c})
}

// memberKey returns the public key of a member's key file in the directory, or nil if that cannot be read.
func (r *Runner) memberKey(id dsv.NodeID) []byte {
	seed, err := identity.ReadKeyFile(r.lay.MemberKey(id))
	if err != nil {
		return nil
	}
	defer seed.Wipe()
	return bytes.Clone(public(seed))
}
