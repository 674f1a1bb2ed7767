package backup

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/recovery"
)

// MakeIfDue is Make for a job that runs every few minutes. It takes a backup if the node says that one is due, or if
// the newest one cannot be read, and otherwise returns "". Unless keep is 0, it then deletes the node's backups that are
// more than keep older than the newest complete set.
func MakeIfDue(ctx context.Context, c *custodian.Cluster, node dsv.NodeID, author string, key ed25519.PrivateKey, o Options, keep time.Duration) (string, error) {
	n, err := clientOf(c, node, author, key)
	if err != nil {
		return "", err
	}
	o.segments = n
	return o.runJob(ctx, c, node, n, keep)
}

// jobNode is the node of a job. recovery.Client implements it.
type jobNode interface {
	Advise(context.Context, recovery.Place) (recovery.Advice, error)
	Backup(context.Context, func(*recovery.Reader) error) error
}

func (o Options) runJob(ctx context.Context, c *custodian.Cluster, node dsv.NodeID, n jobNode, keep time.Duration) (string, error) {
	j, err := o.openJob(ctx, c, node)
	if err != nil {
		_, _ = n.Advise(ctx, recovery.Place{Ending: true}) // The run fails whether or not the node hears of it.
		return "", err
	}
	advice, err := j.ask(ctx, n)
	switch {
	case err != nil:
		return "", fmt.Errorf("%s does not say whether a backup is due: %w", node, err)
	case advice.Due != "":
		o.Note("taking a backup, because %s", advice.Due)
		return o.store(ctx, c, node, n.Backup)
	case j.damage != nil:
		return "", fmt.Errorf("the newest backup cannot be read, and a later run will replace it: %w", j.damage)
	}

	leftover, err := j.retain(ctx, advice.Set, keep)
	if lack := folderIn(j.storage, dirOf(o.Out), c.ID, node).complete(ctx, j.verified, o.segments); lack != nil {
		err = errors.Join(err, fmt.Errorf("the newest backup lacks older parts of the audit log: %w", lack))
	}
	if leftover == advice.Leftover {
		return "", err
	}
	j.found.Ending, j.found.Leftover = true, leftover
	_, adviseErr := n.Advise(ctx, j.found)
	return "", cmp.Or(err, adviseErr)
}

// job is the place of a node's backups, as one run of its job finds it.
type job struct {
	Options
	storage
	clusterID string
	node      dsv.NodeID
	stem      string  // see entry
	files     listing // all in the place
	entries   []entry // the node's backups, the oldest first

	found    recovery.Place  // what the node is told
	damage   error           // why the newest backup cannot be read
	verified recovery.Header // of the newest backup, if this run has read it whole
}

func (o Options) openJob(ctx context.Context, c *custodian.Cluster, node dsv.NodeID) (*job, error) {
	p, err := storageOf(o.Out)
	if err != nil {
		return nil, err
	}
	files, err := p.list(ctx, dirOf(o.Out))
	if err != nil {
		return nil, fmt.Errorf("--out %s: %w", o.Out, err)
	}
	stem := c.Name + "-" + string(node)
	entries := slices.DeleteFunc(entriesIn(dirOf(o.Out), files.names()), func(e entry) bool {
		return e.stem != stem || e.time.After(time.Now()) // The clock was wrong for a later date.
	})
	return &job{Options: o, storage: p, clusterID: c.ID, node: node, stem: stem, files: files, entries: entries}, nil
}

// ask returns the node's advice. It reads the newest backup whole, unless the node remembers that the job has lately
// done so with the same files.
func (j *job) ask(ctx context.Context, n jobNode) (recovery.Advice, error) {
	if len(j.entries) == 0 {
		return n.Advise(ctx, j.found)
	}
	newest := j.entries[len(j.entries)-1]
	sum := sha256.Sum256(fmt.Appendln(nil, newest.file, j.files[newest.file], j.files[newest.base]))
	j.found = recovery.Place{Newest: newest.time, Stamp: fmt.Sprintf("%x", sum[:16])}
	advice, err := n.Advise(ctx, j.found)
	if err != nil || advice.Due != "" || advice.Verified {
		return advice, err
	}

	j.found.Verified = true
	if j.damage = j.verify(ctx, newest.file); j.damage != nil {
		j.Note("%v", j.damage)
		j.found = recovery.Place{}
	}
	return n.Advise(ctx, j.found)
}

// verify reads a backup whole. It asks for no fingerprint, which the replacement of an operator key changes.
func (j *job) verify(ctx context.Context, file string) error {
	return read(ctx, file, func(r *recovery.Reader) error {
		if !j.owns(r) {
			return fmt.Errorf("it is not a backup of this cluster's node %s", j.node)
		}
		if err := r.Copy(io.Discard, nil); err != nil {
			return err
		}
		j.verified = r.Header
		return nil
	})
}

// owns reports whether a backup is of the job's node, and not of a cluster with the same name.
func (j *job) owns(r *recovery.Reader) bool { return r.ClusterID == j.clusterID && r.Node == j.node }
