package setup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
)

// RestoreDirectory is the cluster directory as `dsvctl restore --install` uses it, from the first run to the last.
type RestoreDirectory struct {
	*Runner
	key ed25519.PrivateKey
}

// OpenRestore makes the directory for o.Restore, or opens the one that an earlier run has made. key is an operator key.
// The caller closes the directory.
func OpenRestore(o Options, key ed25519.PrivateKey, out io.Writer) (*RestoreDirectory, error) {
	for _, b := range o.Restore {
		if conf, err := b.Config(); err == nil && !conf.HasOperator(key) {
			return nil, dsv.Invalid("--with", "was no operator key when "+b.File+" was made, so nothing was done. Use a key from that time")
		}
	}
	d := &RestoreDirectory{Runner: &Runner{Options: o, lay: Layout{o.Dir}, out: out}, key: key}
	if d.hadLog() {
		if err := d.reopen(); err != nil {
			return nil, err
		}
		return d, nil
	}
	if err := d.adoptBackups(); err != nil {
		return nil, err
	}
	if err := d.makeDirectory(); err != nil {
		return nil, err
	}
	d.tellAsOf()
	if exists(d.lay.restored()) { // The notes of the earlier run are needed until the machines are checked.
		return d, nil
	}
	if err := d.noteRestore(); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// reopen opens a directory that has had a log, if that is the log of a restore from these backups.
func (d *RestoreDirectory) reopen() error {
	opened, err := Open(d.Dir, d.out)
	if err != nil {
		return err
	}
	d.t = opened.t
	d.unlock = opened.unlock
	if err := d.checkSameRestore(); err != nil {
		_ = d.Close()
		return err
	}
	return nil
}

// checkSameRestore tells the directory of a restore from that of the cluster that made the backups, which has the same
// id: a restore has member keys that no backup knows.
func (d *RestoreDirectory) checkSameRestore() error {
	for _, b := range d.Restore {
		conf, _ := b.Config() // A faulty chain has no id.
		key := d.memberKey(b.Node)
		hasNewKey := key != nil && !slices.Equal(key, conf.KeyOf(b.Node))
		if conf.ClusterID != d.t.Cluster.ID || !hasNewKey || !exists(d.lay.restoredNodes()) {
			return d.errHadLog()
		}
	}
	_, known, err := d.known()
	if err != nil {
		return err
	}
	isPractice := known.IsPractice() || d.restoreNoted(practiceNote)
	switch {
	case isPractice && !d.Practice:
		return d.errPractice()
	case d.Practice && !isPractice:
		return conflict(d.Dir, "was not made for practice, and has had a log: leave out --practice, or restore into a new directory")
	}
	return nil
}

// RestoreStage says how far a restore has come with its log.
type RestoreStage int

// The stages.
const (
	BeforeLog RestoreStage = iota // Nodes can still get backups.
	LogBegun                      // A rebuild has begun to write the log.
	LogDone                       // The nodes have followed the log.
)

// Stage reads the stage from the directory.
func (d *RestoreDirectory) Stage() RestoreStage {
	switch {
	case !d.hadLog():
		return BeforeLog
	case exists(d.lay.restored()):
		return LogBegun
	}
	return LogDone
}

// BackupChanged reports whether the last run that went on to the machines had another backup for a node, or none.
func (d *RestoreDirectory) BackupChanged(node dsv.NodeID) bool {
	i := slices.IndexFunc(d.Restore, func(b Backup) bool { return b.Node == node })
	switch {
	case !exists(d.lay.restored()):
		return false
	case i < 0:
		return d.restoreNoted(string(node))
	}
	return !d.restoreNoted(backupNote(d.Restore[i]))
}

// NoteBackups makes the backups of this run those of the directory, and says what must be settled before the rebuild.
func (d *RestoreDirectory) NoteBackups() error {
	d.say("%s", d.logNumberAdvice())
	if len(d.t.Protected) > 0 {
		d.say(endToEndAdvice)
	}
	return d.noteRestore()
}

// CheckKafka refuses a Kafka that does not answer, or has the topics of another cluster of this name.
func (d *RestoreDirectory) CheckKafka(ctx context.Context) error {
	cfg, _, err := d.newestLog(ctx)
	if err != nil {
		return err
	}
	defer cfg.Key.Wipe()
	return checkOwnKafka(ctx, cfg)
}

// NodeState says how far a node has come with its backup.
type NodeState int

// The states.
const (
	NodeSilent  NodeState = iota // It does not answer.
	NodeSealed                   // It waits for the custodians.
	NodeLoading                  // It has its root key, and has not opened its store yet.
	NodeLoaded                   // It can take part in a rebuild.
)

// NodeStates asks the nodes that have a backup. It fails if one gives an answer that no waiting would change.
func (d *RestoreDirectory) NodeStates(ctx context.Context) (map[dsv.NodeID]NodeState, error) {
	looks, err := d.lookAt(ctx, d.lay.restoredNodes())
	if err != nil {
		return nil, err
	}
	states := map[dsv.NodeID]NodeState{}
	for _, l := range looks {
		switch {
		case !l.Reached:
			states[l.Node] = NodeSilent
		case l.Sealed:
			states[l.Node] = NodeSealed
		default:
			states[l.Node] = NodeLoading
		}
	}
	nodes, err := d.nodes(d.key)
	if err != nil {
		return nil, err
	}
	unsealed := filter(nodes, func(n *reported) bool { return states[n.ID] == NodeLoading })
	for _, n := range askOnce(ctx, unsealed, 0, (*recovery.Node).Report) {
		switch {
		case n.err == nil:
			states[n.ID] = NodeLoaded
		case errors.Is(n.err, recovery.ErrNew), errors.Is(n.err, recovery.ErrKey), errors.Is(n.err, recovery.ErrUnproven):
			return nil, conflict(string(n.ID), fmt.Sprintf("has not started from its backup with this directory's files (%v). "+
				"See docs/runbooks/restore-refused.md", n.err))
		}
	}
	return states, nil
}

// SealedNodes returns the nodes that wait for their root keys, with or without a backup.
func (d *RestoreDirectory) SealedNodes(ctx context.Context) ([]string, error) {
	looks, err := d.lookAt(ctx, d.lay.PeopleCluster())
	return lists.Pick(looks, func(l people.Look) (string, bool) { return string(l.Node), l.Sealed }), err
}

// lookAt asks the nodes of a custodians' cluster file whether they are sealed, which a node tells anybody.
func (d *RestoreDirectory) lookAt(ctx context.Context, clusterFile string) ([]people.Look, error) {
	stranger, err := people.NewKey("operator")
	if err != nil {
		return nil, err
	}
	stranger.Dial = d.Dial
	if stranger.Cluster, err = people.ReadCluster(clusterFile); err != nil {
		return nil, err
	}
	return stranger.Look(ctx, false), nil
}

// Rebuild is RebuildLog with the key of OpenRestore.
func (d *RestoreDirectory) Rebuild(ctx context.Context, how Rebuilding) error {
	return d.RebuildLog(ctx, d.key, how)
}
