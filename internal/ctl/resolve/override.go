package resolve

import (
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// Override is a name in a later layer that has no value, so that an earlier layer would give one.
type Override struct {
	Path    dsv.Path
	Gone    dsv.Gone
	MovedTo string

	arrived bool // the secret that has the name now was moved or imported there after the time of the read
}

// isMovedTo reports whether the override was moved into a layer under its key, so that its value still counts.
func (o Override) isMovedTo(layer dsv.Namespace) bool {
	return o.Gone == dsv.GoneMoved && o.MovedTo == dsv.Path{NS: layer, Key: o.Path.Key}.String()
}

// CheckFallThrough decides whether the value of an earlier layer may be used although later layers once had overrides.
// Only a delete, or a move into that layer, shows that this is intended. So it prints a note after another move or a
// purge, and fails after a destroy. A read at an earlier time fails in all three cases.
func CheckFallThrough(note output.NoteFunc, overrides []Override, to dsv.Namespace, at time.Time) error {
	if !at.IsZero() {
		return CheckNoneLost(slices.DeleteFunc(slices.Clone(overrides), func(o Override) bool { return o.isMovedTo(to) })...)
	}
	const toEnd = "If you intend this, silence this warning with: dsvctl secret copy %[2]s:%[3]s %[1]s && dsvctl secret delete %[1]s"
	for _, o := range overrides {
		switch {
		case o.Gone == dsv.GoneDestroyed:
			return dsv.E(dsv.KindGone, dsv.CodeDestroyed, fmt.Sprintf(
				"the value of %s was destroyed. Give it a new one, or purge it so that the value of %s is used. "+
					"If the namespace is locked, give it any value and delete it", o.Path, to))
		case o.Gone == dsv.GoneMoved && !o.isMovedTo(to):
			note("WARNING: %[1]s %[4]s, so the value of %[2]s is used\n"+toEnd, o.Path, to, o.Path.Key, o.Gone.Phrase(o.MovedTo))
		case o.Gone == dsv.GonePurged:
			note("note: %[1]s was purged, so the value of %[2]s is used\n"+toEnd, o.Path, to, o.Path.Key)
		}
	}
	return nil
}

// CheckNoneLost refuses a read at an earlier time if one of the names had a value then, and has lost it since. At such a
// time, a node gives a reason only for those names.
func CheckNoneLost(missing ...Override) error {
	for _, o := range missing {
		if o.Gone != "" {
			return dsv.E(dsv.KindGone, dsv.CodeDestroyed, fmt.Sprintf(
				"%s had a value at the time of --at, but it %s since. Give a later time, or leave that key out", o.Path, o.Gone.Phrase(o.MovedTo)))
		}
	}
	return nil
}
