package overlay

import (
	"fmt"
	"io"
	"slices"
)

// Speedup is a group of edits that only saves time. Its edits depend on each other, but on no other group.
type Speedup struct {
	Name  string
	Edits []Edit
}

// WithSpeedups returns the needed edits, followed by those of each speedup that applies as a whole. It writes a note
// about each other one. It fails only if a needed edit does not apply.
func WithSpeedups(root string, needed []Edit, notes io.Writer, speedups ...Speedup) ([]Edit, error) {
	if _, err := Apply(root, needed); err != nil {
		return nil, err
	}
	edits := needed
	for _, s := range speedups {
		more := slices.Concat(edits, s.Edits)
		if _, err := Apply(root, more); err != nil {
			fmt.Fprintf(notes, "note: the speedup %q is left out, which only costs time: %v\n", s.Name, err)
			continue
		}
		edits = more
	}
	return edits, nil
}
