package meta

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Absence says why a name has no value. The zero Absence gives no reason.
type Absence struct {
	Gone dsv.Gone
	To   dsv.Path // the name that a moved secret has now; zero if it was purged there
}

// Absence returns why a name has no live version.
func (t Tracker) Absence(tx store.Txn, path dsv.Path) (Absence, error) {
	s, found, err := LookupSecret(tx, t.partitionOf(path), path)
	switch {
	case err != nil, !found, s.GetLive(), s.GetImporting():
		return Absence{}, err
	case justMoved(s):
		return t.absenceOf(tx, Location{path, s.GetLastVersion()})
	case !Exists(s):
		return t.absenceOfPurged(tx, path, s)
	case LastPublicNumber(s) == 0:
		return Absence{}, nil
	}
	if wasDestroyed, err := t.destroyedWhileLive(tx, path, s); err != nil || !wasDestroyed {
		return Absence{}, err
	}
	return Absence{Gone: dsv.GoneDestroyed}, nil
}

// absenceOfPurged is Absence for a name that was purged. An environment counts a secret that was deleted before as only
// deleted, so that cleaning up a former override does not make its reads fail.
func (t Tracker) absenceOfPurged(tx store.Txn, path dsv.Path, s *metapb.SecretRow) (Absence, error) {
	purged := Absence{Gone: dsv.GonePurged}
	limits, err := LookupLimits(tx, t.partitionOf(path), path.NS)
	switch {
	case err != nil || !InheritanceOf(path.NS, limits).Recorded:
		return purged, err
	case s.GetLastVersion() == 0: // It had only labels or limits.
		return Absence{}, nil
	}
	if wasLive, err := t.destroyedWhileLive(tx, path, s); err != nil || wasLive {
		return purged, err
	}
	return Absence{}, nil
}

// destroyedWhileLive reports whether the last version of a secret is destroyed, and no delete came before that.
func (t Tracker) destroyedWhileLive(tx store.Txn, path dsv.Path, s *metapb.SecretRow) (bool, error) {
	last, _, err := versionOf(s, tx, t.partitionOf(path), path, s.GetLastVersion())
	destruction := cmp.Or(last.Destruction, last.ofAll)
	destroyedAt := destruction.GetAtUs()
	// An import repeats a destroy at its own time, and marks the version as deleted if a delete came first at the
	// source. Below format.Gone, only the sync mark shows that an import did the destroy, and a later change of labels
	// removes the mark. If the mark may have been removed, it is safe to assume an import.
	mayHaveHadMark := s.GetSyncMark() != "" || last.Imported != nil && s.GetLastSetUs() > destroyedAt
	byLaterImport := destruction.GetByImport() || mayHaveHadMark && destroyedAt > last.Imported.GetAtUs()
	// An imported version that has expired ends at its expiry, and that is no delete either.
	endedByDelete := destroyedAt > s.GetBoundaryUs() && !byLaterImport && s.GetBoundaryUs() != last.Expires
	deletedBefore := last.Deleted != nil || endedByDelete
	return last.Destroyed && !deletedBefore, err
}

// AbsenceAt returns what became of a secret that had a live version under a name at a time, and has left that name.
func (t Tracker) AbsenceAt(tx store.Txn, path dsv.Path, at int64) (Absence, error) {
	p := t.partitionOf(path)
	s, _, err := LookupSecret(tx, p, path)
	if err != nil || s.GetPurgedTo() == 0 {
		return Absence{}, err
	}
	// An import after a purge may go back in time, so no binary search finds the version.
	var live uint64
	err = store.Walk(tx, versionPrefix(p, path), store.Page{Limit: store.PageRows}, func(it store.Row) (bool, error) {
		v, err := versionOfRow(s, tx, p, it)
		if slices.ContainsFunc(v.Intervals, func(iv Interval) bool { return iv.Covers(at) }) {
			live = v.Number
		}
		return v.Number < s.GetPurgedTo(), err
	})
	if err != nil || live == 0 {
		return Absence{}, err
	}
	return t.absenceOf(tx, Location{path, live})
}

// absenceOf returns what became of a version that a purge has removed from its name.
func (t Tracker) absenceOf(tx store.Txn, was Location) (Absence, error) {
	now, purged, err := t.Follow(tx, was)
	switch {
	case now == was:
		return Absence{Gone: dsv.GonePurged}, err
	case purged:
		return Absence{Gone: dsv.GoneMoved}, err
	}
	return Absence{Gone: dsv.GoneMoved, To: now.Path}, err
}

// Purge says when a secret has left its name, and by whom.
type Purge struct {
	At    int64 // µs
	By    string
	Moved bool
}

// LastPurge returns the last purge that removed versions from a name, or the zero Purge. If all of those versions were
// already destroyed, the rows do not have the purge's author. Once the name is used again they do not have its time
// either, and the time and author of the destroy are returned instead.
func LastPurge(tx store.Txn, p dsv.Partition, path dsv.Path, s *metapb.SecretRow) (Purge, error) {
	if s.GetPurgedTo() == 0 {
		return Purge{}, nil
	}
	v, _, err := get[metapb.VersionRow](tx, versionKey(p, path, s.GetPurgedTo()))
	destroy := v.GetDestructionOfAll()
	purge := Purge{At: max(destroy.GetAtUs(), v.GetMoved().GetAtUs()), Moved: v.GetMoved() != nil}
	if !Exists(s) {
		purge.At = max(purge.At, s.GetLastSetUs())
	}
	if purge.At == destroy.GetAtUs() {
		purge.By = destroy.GetBy()
	}
	return purge, err
}
