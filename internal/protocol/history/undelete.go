package history

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// Deletion is the delete of a secret's last version.
type Deletion struct {
	Change
	Path dsv.Path
	last dsv.Version
}

// DeletionOf returns the deletion of a secret. It returns false if the secret is live, or if something other than a
// delete in this cluster ended its last version.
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
	if o := valueObstacle(d.last, d.last, now); o.reason != "" {
		return dsv.RollbackStep{Key: d.Key, Version: d.Version, Action: dsv.StepSkip, Reason: o.reason, Detail: o.detail}
	}
	return dsv.RollbackStep{Key: d.Key, Version: d.Version, Action: dsv.StepUndelete, Op: new(undeleteOp(d.Path.Key, d.last))}
}

// undeleteOp returns the operation that undeletes v. It states the version's expiry, which a TTL limit would otherwise
// postpone, and which a late undelete would remove.
func undeleteOp(key dsv.Key, v dsv.Version) dsv.Op {
	return dsv.Op{Kind: dsv.OpUndelete, Key: key, IfLastVersion: &v.Version, Expires: v.Expires}
}

// NewestBurst returns the newest deletion, and those that its author made just before it, each within maxGap of the next.
func NewestBurst(all []Deletion) (run []Deletion) {
	for _, d := range slices.SortedFunc(slices.Values(all), func(a, b Deletion) int { return newestFirst(a.Change, b.Change) }) {
		if len(run) == 0 || run[len(run)-1].continues(d.Change) {
			run = append(run, d)
		}
	}
	return run
}
