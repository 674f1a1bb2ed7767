package resolve

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/output"
)

// Override is a name in a later layer that has no value, so that an earlier layer would give one.
type Override struct {
	Path    dsv.Path
	Gone    dsv.Gone
	MovedTo string
}

// CheckFallThrough decides whether the value of an earlier layer may be used although later layers once had overrides.
// Only a delete shows that this is intended. So it prints a note after a move or a purge, and fails after a destroy.
func CheckFallThrough(note output.NoteFunc, overrides []Override, to dsv.Namespace) error {
	for _, o := range overrides {
		switch o.Gone {
		case dsv.GoneDestroyed:
			return dsv.E(dsv.KindGone, dsv.CodeDestroyed, fmt.Sprintf(
				"the value of %s was destroyed. Give it a new one, or purge it so that the value of %s counts. "+
					"Under a lock, give it any value and delete it", o.Path, to))
		case dsv.GoneMoved:
			note("WARNING: %s %s, so the value of %s counts", o.Path, o.Gone.Phrase(o.MovedTo), to)
		case dsv.GonePurged:
			note("note: %s was purged, so the value of %s counts", o.Path, to)
		}
	}
	return nil
}

// ReportLeftOut names the secrets that a read of whole namespaces lacks because they are gone.
func ReportLeftOut(note output.NoteFunc, missing ...Override) {
	for _, o := range missing {
		if o.Gone != "" {
			note("WARNING: %s is left out: it %s", o.Path, o.Gone.Phrase(o.MovedTo))
		}
	}
}
