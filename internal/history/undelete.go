package history

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// Deletion is the delete that has ended the last version of a secret.
type Deletion struct {
	Change
	Path dsv.Path
	last dsv.Version
}

// DeletionOf returns false for a secret that is live, or whose last version has ended otherwise than by a delete in this cluster.
func DeletionOf(path dsv.Path, versions []dsv.Version) (Deletion, bool) {
	for _, c := range Changes(path.Key.String(), versions) {
		last := versions[len(versions)-1]
		if c.Action == dsv.ActionDeleted && c.At.Equal(lastInterval(last).To.Time) {
			return Deletion{c, path, last}, true
		}
	}
	return Deletion{}, false
}

// Step returns the step that undoes the delete, or skips a value that must not become live again.
func (d Deletion) Step(now time.Time) dsv.RollbackStep {
	if o := unusable(d.last, d.last, now); o.reason != "" {
		return dsv.RollbackStep{Key: d.Key, Version: d.Version, Action: dsv.StepSkip, Reason: o.reason, Detail: o.detail}
	}
	return dsv.RollbackStep{Key: d.Key, Version: d.Version, Action: dsv.StepUndelete, Op: new(undeleteOp(d.Path.Key, d.last))}
}

// undeleteOp names the version's expiry, which a limit would otherwise put off, and a late undelete would remove.
func undeleteOp(key dsv.Key, v dsv.Version) dsv.Op {
	return dsv.Op{Kind: dsv.OpUndelete, Key: key, IfLastVersion: &v.Version, Expires: v.Expires}
}

// NewestRun returns the newest deletion, and those that its author has made before it without a pause.
func NewestRun(all []Deletion) (run []Deletion) {
	for _, d := range slices.SortedFunc(slices.Values(all), func(a, b Deletion) int { return newestFirst(a.Change, b.Change) }) {
		if len(run) == 0 || run[len(run)-1].continues(d.Change) {
			run = append(run, d)
		}
	}
	return run
}
