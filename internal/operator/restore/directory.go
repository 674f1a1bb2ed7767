package restore

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// ClusterDirectory is the cluster directory as `dsvctl restore --install` uses it, from the first run to the last.
type ClusterDirectory struct {
	*setup.Directory
	request *request
	key     ed25519.PrivateKey
}

// Open makes the directory for o.Backups, or opens the one that an earlier run has made. key is an operator key.
// The caller closes the directory.
func Open(o Options, key ed25519.PrivateKey, out io.Writer) (*ClusterDirectory, error) {
	for _, b := range o.Backups {
		if conf, err := b.Config(); err == nil && !conf.HasOperator(key) {
			return nil, dsv.Invalid("--with", "was not an operator key when "+b.File+" was made, so nothing was done. Use a key from that time")
		}
	}
	r := &request{Options: o, out: out}
	if r.hadLog() {
		return reopen(r, key)
	}
	d, err := r.makeDirectory()
	if err != nil {
		return nil, err
	}
	d.key = key
	r.printAsOf()
	if setup.Exists(d.Layout().RestoreNotes()) { // The notes of the earlier run are needed until the machines are checked.
		return d, nil
	}
	if err := d.noteRestore(); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// reopen opens a directory that has had a log, if that is the log of a restore from these backups.
func reopen(r *request, key ed25519.PrivateKey) (*ClusterDirectory, error) {
	dir, err := setup.Open(r.Dir, r.out)
	if err != nil {
		return nil, err
	}
	dir.Dial = r.Dial
	dir.Logger = r.Logger
	d := &ClusterDirectory{Directory: dir, request: r, key: key}
	if err := d.checkSameRestore(); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// noteRestore notes the restore in the directory. It does not copy the backups there: side by side with the custodians'
// keys they would give away every secret.
func (d *ClusterDirectory) noteRestore() error {
	words := map[dsv.NodeID]string{}
	for node, b := range d.request.byNode {
		words[node] = backupNote(b)
	}
	notesErr := d.NoteRestore(words, d.request.Practice)
	nodesErr := d.writeRestoredNodes()
	if err := errors.Join(notesErr, nodesErr); err != nil || !d.request.Bundles {
		return err
	}
	return d.WriteBundles() // The notes give them their hold.
}

// checkSameRestore distinguishes the directory of a restore from that of the cluster that made the backups, which has
// the same id: a restore has member keys that no backup knows. A backup from a place may know them, because the
// restored cluster's jobs write to the same places, and the same command must still resume the restore.
func (d *ClusterDirectory) checkSameRestore() error {
	for _, b := range d.request.Backups {
		conf, _ := b.Config() // A faulty chain has no id.
		key := d.MemberKey(b.Node)
		keyFits := key != nil && (b.FromPlace || !slices.Equal(key, conf.KeyOf(b.Node)))
		if conf.ClusterID != d.Topology.Cluster.ID || !keyFits || !setup.Exists(d.Layout().RestoredNodes()) {
			return d.request.errHadLog()
		}
	}
	_, known, err := d.KnownConfigs()
	if err != nil {
		return err
	}
	isPractice := known.IsPractice() || d.Layout().RestoreNoted(setup.PracticeNote)
	switch {
	case isPractice && !d.request.Practice:
		return d.request.errPractice()
	case d.request.Practice && !isPractice:
		return failure.Conflict(d.Dir, "was not made for practice, and is already in use: leave out --practice, or restore into a new directory")
	}
	return nil
}

// Stage says how far a restore has come with its log.
type Stage int

// The stages.
const (
	BeforeLog Stage = iota // Nodes can still get backups.
	LogBegun               // A rebuild has begun to write the log.
	LogDone                // The nodes have followed the log.
)

// Stage reads the stage from the directory.
func (d *ClusterDirectory) Stage() Stage {
	switch {
	case !d.request.hadLog():
		return BeforeLog
	case setup.Exists(d.Layout().RestoreNotes()):
		return LogBegun
	}
	return LogDone
}

// BackupChanged reports whether the last run that went on to the machines had another backup for a node, or none.
func (d *ClusterDirectory) BackupChanged(node dsv.NodeID) bool {
	i := slices.IndexFunc(d.request.Backups, func(b backupset.Backup) bool { return b.Node == node })
	switch {
	case !setup.Exists(d.Layout().RestoreNotes()):
		return false
	case i < 0:
		return d.Layout().RestoreNoted(string(node))
	}
	return !d.Layout().RestoreNoted(backupNote(d.request.Backups[i]))
}

// NoteBackups makes the backups of this run those of the directory, and says what must be settled before the rebuild.
func (d *ClusterDirectory) NoteBackups() error {
	d.Printf("%s", d.request.logNumberAdvice())
	if len(d.Topology.Protected) > 0 {
		d.Printf(endToEndAdvice)
	}
	return d.noteRestore()
}

// CheckKafka refuses a Kafka that does not answer, or has the topics of another cluster of this name.
func (d *ClusterDirectory) CheckKafka(ctx context.Context) error {
	cfg, _, err := d.NewestLog(ctx)
	if err != nil {
		return err
	}
	defer cfg.Key.Wipe()
	return rebuild.CheckOwnKafka(ctx, cfg)
}

// AbandonedTopics returns the topics of the cluster's logs, except those of the newest.
func (d *ClusterDirectory) AbandonedTopics(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, setup.DefaultTimeout)
	defer cancel()
	_, newest, err := d.KnownConfigs()
	if err != nil {
		return nil, err
	}
	admin, err := d.KafkaAdmin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	topics, err := admin.Topics(ctx)
	maps.DeleteFunc(topics, func(generation int, _ []string) bool { return generation >= newest.Generation })
	return slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(topics))...))), err
}

// NodeState says how far a node has come with its backup.
type NodeState int

// The states.
const (
	NodeSilent   NodeState = iota // It does not answer.
	NodeSealed                    // It waits for the custodians' old keys.
	NodeResealed                  // It has lost its power since they came, and waits for their new keys.
	NodeLoading                   // It has its root key, and has not opened its store yet.
	NodeLoaded                    // It can take part in a rebuild.
)

// NodeStates asks the nodes that have a backup. It fails if one gives an answer that no waiting would change.
func (d *ClusterDirectory) NodeStates(ctx context.Context) (map[dsv.NodeID]NodeState, error) {
	states, err := d.sealStates(ctx, d.Layout().RestoredNodes())
	if err != nil {
		return nil, err
	}
	nodes, err := reports.Nodes(d.Directory, d.key)
	if err != nil {
		return nil, err
	}
	unsealed := reports.Filter(nodes, func(n *reports.Node) bool { return states[n.ID] == NodeLoading })
	for _, n := range reports.Ask(ctx, unsealed, 0, (*recovery.Client).Report) {
		switch {
		case n.Err == nil:
			states[n.ID] = NodeLoaded
		case errors.Is(n.Err, recovery.ErrEmptyNode), errors.Is(n.Err, recovery.ErrOperatorKey), errors.Is(n.Err, recovery.ErrUnproven):
			return nil, failure.Conflict(string(n.ID), fmt.Sprintf("has not started from its backup with this directory's files (%v). "+
				"See docs/operate/restore.md#if-the-restore-is-refused", n.Err))
		}
	}
	return states, nil
}

// SealedNodes returns the nodes that wait for their root keys, with or without a backup.
func (d *ClusterDirectory) SealedNodes(ctx context.Context) ([]string, error) {
	states, err := d.sealStates(ctx, d.Layout().CustodianCluster())
	return states.in(NodeSealed, NodeResealed), err
}

// sealStates asks the nodes of a custodians' cluster file whether they are sealed, which needs no credentials. A sealed
// node waits for the new keys if it has a share for each of them. Any node with its root key counts as NodeLoading.
func (d *ClusterDirectory) sealStates(ctx context.Context, clusterFile string) (nodeStates, error) {
	group, err := custodian.ReadGroup(d.Layout().Custodians())
	if err != nil {
		return nil, err
	}
	cluster, err := custodian.ReadCluster(clusterFile)
	if err != nil {
		return nil, err
	}
	states := nodeStates{}
	for _, person := range group.Custodians {
		inquirer := person.Inquirer()
		inquirer.Dial, inquirer.Cluster = d.Dial, cluster
		for _, l := range inquirer.QueryNodes(ctx, false) {
			switch hasShare := l.Threshold > 0; {
			case !l.Reached:
				states[l.Node] = NodeSilent
			case !l.Sealed:
				states[l.Node] = NodeLoading
			case hasShare && states[l.Node] != NodeSealed:
				states[l.Node] = NodeResealed
			default:
				states[l.Node] = NodeSealed
			}
		}
		if len(states.in(NodeResealed)) == 0 {
			break
		}
	}
	return states, nil
}

// Rebuild is rebuild.Run with the key that Open was given.
func (d *ClusterDirectory) Rebuild(ctx context.Context, how rebuild.Options) error {
	return rebuild.Run(ctx, d.Directory, d.key, how)
}

// backupNote is the word by which the directory remembers a backup. A node deletes its backup once it has read it.
func backupNote(b backupset.Backup) string { return setup.BackupNote(b.Node, b.Time.UnixMicro()) }

// writeRestoredNodes writes the cluster as the old custodians need it. Nodes without a backup never knew their keys.
func (d *ClusterDirectory) writeRestoredNodes() error {
	c, err := d.WriteCustodianCluster()
	if err != nil {
		return err
	}
	c.Partial = true
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n custodian.Node) bool {
		_, hasBackup := d.request.byNode[n.ID]
		return !hasBackup
	})
	const head = "# The nodes that have a backup. Use this file only for dsvctl unseal during the restore.\n"
	return d.WriteYAML(d.Layout().RestoredNodes(), head, map[string]any{"cluster": c})
}

// KnownProtection returns the protected prefixes and the fingerprint, as the rebuild has left them in the directory.
func (d *ClusterDirectory) KnownProtection() (protect.Status, error) {
	return protect.Known(d.Directory)
}
