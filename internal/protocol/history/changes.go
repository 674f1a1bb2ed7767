// Package history derives from the versions of secrets what has happened in a namespace, and what undoes it.
// It sees no value, does no I/O and reads no clock, so all nodes and commands come to the same answer.
package history

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// maxGap is the longest time between two changes that still belong together.
const maxGap = 2 * time.Second

// Change is what somebody did to one secret at one instant.
type Change struct {
	dsv.KeyChange
	At     dsv.Time
	Author string

	Inherits *dsv.InheritsChange // in place of a KeyChange: the namespace has got other layers
}

// continues reports whether c belongs together with the change just before it.
func (c Change) continues(earlier Change) bool {
	isOfSecrets := c.Inherits == nil && earlier.Inherits == nil
	return isOfSecrets && c.Author == earlier.Author && c.At.Sub(earlier.At.Time).Abs() <= maxGap
}

// Changes returns what was done in this cluster to successive versions of a secret, newest first.
func Changes(key string, versions []dsv.Version) (all []Change) {
	for i, v := range slices.Backward(versions) {
		var previous, next dsv.Version
		if i > 0 {
			previous = versions[i-1]
		}
		if i+1 < len(versions) {
			next = versions[i+1]
		}
		all = appendChanges(all, key, previous, v, next)
	}
	slices.SortStableFunc(all, func(a, b Change) int { return b.At.Compare(a.At.Time) })
	// One operation may take many versions.
	return slices.CompactFunc(all, func(a, b Change) bool { return a.Action == b.Action && a.At.Equal(b.At.Time) })
}

// appendChanges appends the changes of v. previous and next are the neighboring versions, or zero if there is none.
func appendChanges(all []Change, key string, previous, v, next dsv.Version) []Change {
	change := func(action dsv.Action, at dsv.Time, author string) Change {
		return Change{KeyChange: dsv.KeyChange{Key: key, Action: action, Version: v.Version}, At: at, Author: author}
	}
	add := func(action dsv.Action, at dsv.Time, author string) {
		if at.After(v.ImportedAt.Time) { // Earlier times and authors are only claims of the importer.
			all = append(all, change(action, at, author))
		}
	}
	add(dsv.ActionDestroyed, v.DestroyedAt, v.DestroyedBy)
	if !v.DeletedAt.Equal(lastInterval(v).To.Time) {
		add(dsv.ActionHidden, v.DeletedAt, v.DeletedBy)
	}
	for i, iv := range v.Intervals {
		switch {
		case i > 0:
			add(dsv.ActionUndeleted, iv.From, iv.UndeletedBy)
		case replaces(v, previous):
			add(dsv.ActionUpdated, iv.From, v.Author)
		default:
			add(dsv.ActionCreated, iv.From, v.Author)
		}
		// Log records of format level 1 name no author of a delete.
		hasNoOtherCause := i == len(v.Intervals)-1 && !replaces(next, v) && !iv.To.Equal(v.Expires.Time)
		if (iv.DeletedBy != "" || hasNoOtherCause) && !iv.To.Equal(v.DestroyedAt.Time) {
			add(dsv.ActionDeleted, iv.To, iv.DeletedBy)
		}
	}
	imported := change(dsv.ActionImported, v.ImportedAt, v.ImportedBy)
	if !v.ImportedAt.IsZero() && !change(dsv.ActionImported, next.ImportedAt, next.ImportedBy).continues(imported) {
		all = append(all, imported)
	}
	return all
}

// replaces reports whether v was written while the version before it was live.
func replaces(v, previous dsv.Version) bool {
	return len(v.Intervals) > 0 && v.Intervals[0].From.Equal(lastInterval(previous).To.Time)
}

func lastInterval(v dsv.Version) dsv.Interval {
	if len(v.Intervals) == 0 {
		return dsv.Interval{}
	}
	return v.Intervals[len(v.Intervals)-1]
}

// Last returns the newest change of the last version, for which the last two versions are enough.
func Last(versions []dsv.Version) dsv.LastChange {
	for _, c := range Changes("", versions) {
		if c.Version == versions[len(versions)-1].Version {
			return dsv.LastChange{At: c.At, Action: c.Action, Author: c.Author}
		}
	}
	return dsv.LastChange{}
}
