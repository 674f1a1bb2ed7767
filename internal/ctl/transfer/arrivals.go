package transfer

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// Arrivals are the secrets of an import with history, under their names at the target.
type Arrivals struct {
	All map[dsv.Path]bool // also those that an earlier run has brought
	New []dsv.Path        // those that the target lacks, and that the source has not deleted
}

// Arrivals returns what Copy will bring.
func (h *HistoryImport) Arrivals() Arrivals {
	out := Arrivals{All: map[dsv.Path]bool{}}
	for _, s := range h.Secrets {
		out.All[s.Path] = true
		newest := s.History.Versions[len(s.History.Versions)-1]
		if s.State != migrate.Imported && newest.DeletedAt.IsZero() {
			out.New = append(out.New, s.Path)
		}
	}
	return out
}

func (s *Sync) arrivals(work []*pair) Arrivals {
	out := Arrivals{All: map[dsv.Path]bool{}}
	for name := range s.source.secrets {
		if path, err := s.target.Path(name); err == nil && !s.except.match(name) {
			out.All[path] = true
		}
	}
	hasKey := func(l migrate.Listed, isListed bool) bool { return isListed && (!l.Deleted || !l.Expires.IsZero()) }
	for _, p := range work {
		original, isAtSource := s.source.secrets[p.name]
		here, isAtTarget := s.target.secrets[p.name]
		if hasKey(original, isAtSource) && !hasKey(here, isAtTarget) {
			out.New = append(out.New, p.path)
		}
	}
	return out
}
