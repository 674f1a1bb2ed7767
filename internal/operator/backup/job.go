package backup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/custodian"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/recovery"
)

// MakeIfDue is Make for a job that runs every few minutes. It takes a backup if the node says that one is due, and
// otherwise returns "". Unless keep is 0, it then deletes the node's backups that are more than keep older than the
// newest complete set.
func MakeIfDue(ctx context.Context, c *custodian.Cluster, node dsv.NodeID, author string, key ed25519.PrivateKey, o Options, keep time.Duration) (string, error) {
	n, err := clientOf(c, node, author, key)
	if err != nil {
		return "", err
	}
	j, err := o.openJob(ctx, c, node)
	if err != nil {
		return "", err
	}
	advice, err := n.Advise(ctx, j.newest())
	switch {
	case err != nil:
		return "", fmt.Errorf("%s does not say whether a backup is due: %w", node, err)
	case advice.Due != "":
		o.Note("taking a backup, because %s", advice.Due)
		return o.store(ctx, c, node, n.Backup)
	}
	return "", j.prune(ctx, advice.Set, keep)
}

// job is the place of a node's backups, as one run of its job finds it.
type job struct {
	Options
	storage
	clusterID string
	node      dsv.NodeID
	files     []string // all in the place
	entries   []entry  // the node's backups, the oldest first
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
	entries := slices.DeleteFunc(entriesIn(dirOf(o.Out), files), func(e entry) bool {
		return e.stem != c.Name+"-"+string(node) || e.time.After(time.Now()) // The clock was wrong for a later date.
	})
	return &job{Options: o, storage: p, clusterID: c.ID, node: node, files: files, entries: entries}, nil
}

// newest returns the time of the newest backup that has its base, or the zero time.
func (j *job) newest() time.Time {
	for _, e := range slices.Backward(j.entries) {
		if e.base == "" || slices.Contains(j.files, e.base) {
			return e.time
		}
	}
	return time.Time{}
}

// prune deletes what has expired. set is recovery.Advice.Set. Ages count from it and not from the present, so neither
// failing sets nor a clock that jumps can make the last good backups expire.
func (j *job) prune(ctx context.Context, set time.Time, keep time.Duration) error {
	if keep == 0 || set.IsZero() {
		return nil
	}
	if set.After(time.Now()) {
		set = time.Now()
	}
	for _, e := range j.expired(set.Add(-max(keep, bundle.MinKeep))) {
		if !j.isOwn(ctx, e.file) {
			continue
		}
		if err := j.remove(ctx, e.file); err != nil {
			return fmt.Errorf("the old backup %s cannot be deleted: %w", e.file, err)
		}
		j.Note("deleted %s", e.file)
	}
	return j.removeAbandoned()
}

// expired returns the backups from before cutoff, except the newest one and those that others build on. They come
// newest first, so that an interruption leaves no backup without its base.
func (j *job) expired(cutoff time.Time) []entry {
	var expired []entry
	needed := map[string]bool{}
	for i, e := range slices.Backward(j.entries) {
		if i == len(j.entries)-1 || !e.time.Before(cutoff) || needed[e.file] {
			needed[e.base] = true
		} else {
			expired = append(expired, e)
		}
	}
	return expired
}

// isOwn reports whether a file is a backup of this node, and not of a cluster with the same name.
func (j *job) isOwn(ctx context.Context, file string) bool {
	f, err := j.open(ctx, file)
	if err != nil {
		return false
	}
	defer f.Close()
	r, err := recovery.NewReader(f)
	return err == nil && r.ClusterID == j.clusterID && r.Node == j.node
}

// removeAbandoned deletes what killed commands have left in a directory.
func (j *job) removeAbandoned() error {
	if _, ok := j.storage.(directory); !ok {
		return nil
	}
	var errs []error
	for _, file := range j.files {
		if !strings.HasPrefix(path.Base(file), pendingPrefix) {
			continue
		}
		if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() && time.Since(info.ModTime()) > bundle.MinKeep {
			errs = append(errs, os.Remove(file))
		}
	}
	return errors.Join(errs...)
}
