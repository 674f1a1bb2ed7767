package migrate

import (
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// maxVersionsPerDestroy is how many versions one destroy may name.
const maxVersionsPerDestroy = 1000

// isGone reports whether the version's value is lost for good.
func (v Version) isGone() bool { return v.Destroyed && !v.Recoverable }

func (v Version) isOpen() bool { return v.Intervals[len(v.Intervals)-1].To.IsZero() }

// Divergence explains why no Steps can bring a copy up to its source, or returns "" if they can.
// Both histories come from a [Cluster].
func Divergence(source, copied History) string {
	have := len(copied.Versions)
	if have == 0 {
		return ""
	}
	metadata := copied.Origin.Metadata
	ahead := have > len(source.Versions) || have == len(source.Versions) && metadata.Importing
	if ahead || ParseMark(metadata.SyncMark).Lineage != source.lineage(have) {
		return "has versions that the source has lost by a purge or a restore, or has given new dates after a clock jump"
	}
	for i, got := range copied.Versions {
		want := source.Versions[i]
		added := len(want.Intervals) - len(got.Intervals)
		isFinal := i < have-1 || metadata.Importing
		switch {
		case got.isGone() && !want.Destroyed:
			return fmt.Sprintf("lacks the value of version %d, which the source has again", got.Version)
		case added < 0, added > 0 && isFinal, added == 0 && want.isOpen() && !got.isOpen():
			return fmt.Sprintf("has a change of version %d that the source has lost by a restore", got.Version)
		}
	}
	return ""
}

// hasValue reports whether a read returns a value, ignoring any expiry.
func (h History) hasValue() bool {
	if len(h.Versions) == 0 {
		return false
	}
	last := h.Versions[len(h.Versions)-1]
	return last.isOpen() && !last.Destroyed
}

// hasExpired reports whether the last version has expired.
func (h History) hasExpired() bool {
	expires := h.Versions[len(h.Versions)-1].Expires
	return !expires.IsZero() && !expires.After(time.Now())
}

// Loss is what Steps would take from a copy.
type Loss struct {
	Deleted, Expired bool     // it loses its current value by a delete, or by an expiry
	Shortened        bool     // its current value gets an earlier expiry
	Hidden           []uint64 // versions that get deleted
	Destroyed        []uint64 // versions that are destroyed although the source's max_versions would keep them
	Trimmed          []uint64 // the other versions that are destroyed
}

// LossOf returns the Loss of a copy without Divergence.
func LossOf(source, copied History) (loss Loss) {
	loss.Deleted = copied.hasValue() && !source.hasValue()
	loss.Expired = copied.hasValue() && !copied.hasExpired() && source.hasExpired()
	if last := len(copied.Versions) - 1; copied.hasValue() && last == len(source.Versions)-1 {
		want, got := source.Versions[last].Expires, copied.Versions[last].Expires
		loss.Shortened = !want.IsZero() && !copied.hasExpired() && (got.IsZero() || want.Before(got.Time))
	}
	for i, got := range copied.Versions {
		beyondLimit := source.VersionsKept > 0 && int64(got.Version) <= int64(len(source.Versions))-source.VersionsKept
		want := source.Versions[i]
		if !got.Destroyed && !want.DeletedAt.IsZero() {
			loss.Hidden = append(loss.Hidden, got.Version)
		}
		switch {
		case got.isGone(), !want.isGone():
		case beyondLimit:
			loss.Trimmed = append(loss.Trimmed, got.Version)
		default:
			loss.Destroyed = append(loss.Destroyed, got.Version)
		}
	}
	return loss
}

// Steps returns the operations that bring a copy without Divergence up to its source, still without keys and values.
// The copy may be the zero History. If only some of them were applied, another call returns the rest.
func Steps(source, copied History, mark Mark) []dsv.Op {
	source = source.withDeleteMark(copied)
	have, all := len(copied.Versions), len(source.Versions)
	inUse := have > 0 && !copied.Origin.Metadata.Importing
	var ops []dsv.Op
	add := func(op dsv.Op, versions int) {
		op.SyncMark = Mark{Source: mark.Source, Lineage: source.lineage(versions)}.String()
		ops = append(ops, op)
	}

	earlier := copied.Versions
	if inUse { // Only the last version can get more intervals, so add them before its successor.
		earlier = earlier[:have-1]
		if op, needed := amendment(source.untilReplaced(have-1, copied), copied.Versions[have-1]); needed {
			add(op, have)
		}
	}
	for i := have; i < all; i++ {
		v := source.Versions[i]
		if inUse {
			v = source.untilReplaced(i, copied)
		}
		v.Last = inUse || i == all-1
		add(v.Apply(dsv.Op{Kind: dsv.OpImport, Import: &v.ImportedVersion}), i+1)
	}
	for i, got := range earlier {
		if op, needed := amendment(source.Versions[i], got); needed {
			add(op, all)
		}
	}

	mark.Lineage = source.lineage(all)
	change := metadataChange(source, copied)
	outdated := change != nil || copied.Origin == nil || copied.Origin.Metadata.SyncMark != mark.String()
	if len(ops) == 0 && outdated {
		add(source.noopOperation(), all)
	}
	if change != nil {
		ops[0].Metadata = source.attachChange()
		ops[len(ops)-1].Metadata = change
	}
	for numbers := range slices.Chunk(destroyedSince(source, copied), maxVersionsPerDestroy) {
		add(dsv.Op{Kind: dsv.OpDestroy, Versions: numbers}, all)
	}
	if len(ops) > 0 {
		ops[len(ops)-1].SyncMark = mark.String()
	}
	return ops
}

// withDeleteMark returns h with its last version marked as deleted, if that version was deleted before it was
// destroyed. The times of a copy that repeats the destroy would not show this, and it matters: only a deleted secret
// falls through to a lower layer.
func (h History) withDeleteMark(copied History) History {
	last := len(h.Versions) - 1
	if last < 0 || last >= len(copied.Versions) {
		return h
	}
	v, got := h.Versions[last], copied.Versions[last]
	end := v.Intervals[len(v.Intervals)-1]
	deletedFirst := v.isGone() && v.DestroyedAt.After(end.To.Time) && !sameInstant(end.To, v.Expires)
	arrivedDestroyed := got.isGone() && got.DeletedAt.IsZero()
	if !deletedFirst || arrivedDestroyed || !v.DeletedAt.IsZero() {
		return h
	}
	v.DeletedAt = end.To
	v.DeletedBy = end.DeletedBy
	h.Versions = append(slices.Clone(h.Versions[:last]), v)
	return h
}

// untilReplaced returns version i with its last interval open, if the import of the next version will close it at the
// same time. Readers of the copy then find a value between the two steps.
func (h History) untilReplaced(i int, copied History) Version {
	v := h.Versions[i]
	canBeLive := !v.Destroyed
	if i < len(copied.Versions) {
		canBeLive = copied.Versions[i].isOpen()
	}
	if i == len(h.Versions)-1 || !canBeLive || !v.DeletedAt.IsZero() {
		return v
	}
	v.Intervals = slices.Clone(v.Intervals)
	newest := &v.Intervals[len(v.Intervals)-1]
	if newest.DeletedBy == "" && sameInstant(newest.To, h.Versions[i+1].Intervals[0].From) {
		newest.To = dsv.Time{}
	}
	return v
}

// amendment returns the operation that makes got like want, except that it never destroys.
func amendment(want, got Version) (_ dsv.Op, needed bool) {
	in := &dsv.ImportedVersion{
		Amend:     true,
		Last:      true,
		Version:   want.Version,
		Intervals: want.Intervals[len(got.Intervals)-1:],
		DeletedAt: want.DeletedAt,
		DeletedBy: want.DeletedBy,
		Exposure:  want.Exposure,
	}
	sameIntervals := len(in.Intervals) == 1 && want.isOpen() == got.isOpen()
	sameDates := sameInstant(want.Expires, got.Expires) && (want.isGone() || sameInstant(want.Due, got.Due))
	asExposed := want.Exposure == "" || want.Exposure == got.Exposure || got.Exposure == dsv.ExposureRead || got.isGone()
	same := sameIntervals && asExposed && sameDates && want.DeletedAt.IsZero() == got.DeletedAt.IsZero()
	return dsv.Op{Kind: dsv.OpImport, Import: in, Expires: want.Expires, Due: want.Due}, !same
}

// noopOperation returns an operation that changes no version, to carry a mark or metadata.
func (h History) noopOperation() dsv.Op {
	if len(h.Versions) == 0 {
		return dsv.Op{Kind: dsv.OpSetMetadata, Metadata: new(dsv.MetadataChange)}
	}
	last := h.Versions[len(h.Versions)-1]
	op, _ := amendment(last, last)
	return op
}

func destroyedSince(source, copied History) (numbers []uint64) {
	for i, got := range copied.Versions {
		if source.Versions[i].isGone() && !got.isGone() {
			numbers = append(numbers, got.Version)
		}
	}
	return numbers
}

// metadataChange returns nil if the copy has the labels and limits of its source.
func metadataChange(source, copied History) *dsv.MetadataChange {
	if source.Labels == copied.Labels && source.Limits == copied.Limits {
		return nil
	}
	return &dsv.MetadataChange{Labels: source.Labels, ReplaceLabels: true, LimitsChange: LimitsChange(copied.Limits, source.Limits)}
}

// LimitsChange returns the change from old limits to new ones. It never lifts a lock.
// It needs the verb destroy only if MaxVersions differs or it sets a lock.
func LimitsChange(old, want dsv.Limits) dsv.LimitsChange {
	change := dsv.LimitsChange{TTLSeconds: &want.TTLSeconds, CASRequired: &want.CASRequired}
	if want.NoDestroy && !old.NoDestroy {
		change.NoDestroy = &want.NoDestroy
	}
	if want.MaxVersions != old.MaxVersions {
		change.MaxVersions = &want.MaxVersions
	}
	return change
}
