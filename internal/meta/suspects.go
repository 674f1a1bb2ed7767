package meta

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// SuspectVersion is a version that a snapshot has, but that may have been destroyed after it moved to another name.
type SuspectVersion struct {
	Location
	PublicNumber uint64 // the number by which callers know it in that snapshot
	NewName      dsv.Path
}

// SuspectFinder finds the versions that a restore would bring back although they may have been destroyed under another
// name. Pass the chunks of each partition's newest snapshot to AddNewest, and then those of the snapshots to restore to
// AddRestored, each in order. The zero value is ready to use.
type SuspectFinder struct {
	destroys        DestroyIndex
	imports         []importedVersion
	destroyedByTime map[int64][]importedVersion // see destroyedCopies

	secrets   secretRows
	moved     []SuspectVersion // those whose move is known from the purge that completed it
	originals []original       // of the versions in destroyedByTime
}

// importedVersion is a version that an import or a move has written.
type importedVersion struct {
	Location
	requested  int64 // when its original was written, which all versions of one transaction share
	importedAt int64
}

// original is a restored version from which an imported one may have been copied.
type original struct {
	SuspectVersion
	copyAt   Location
	survives bool
}

func (o original) hasKeyOfCopy() bool { return o.Path.Key == o.copyAt.Path.Key }

// AddNewest processes a chunk of a partition's newest snapshot.
func (d *SuspectFinder) AddNewest(chunk *metapb.Chunk) error {
	secretRows{}.read(chunk, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		if v.GetImported() != nil {
			d.imports = append(d.imports, importedVersion{Location{path, n}, v.GetRequestedAtUs(), v.GetImported().GetAtUs()})
		}
	})
	return d.destroys.Add(chunk)
}

// DestroyedAfterMove is [DestroyIndex.DestroyedAfterMove] for the newest snapshots.
func (d *SuspectFinder) DestroyedAfterMove(path dsv.Path, n uint64) bool {
	return d.destroys.DestroyedAfterMove(path, n)
}

// Any reports whether there can be suspect versions, given the newest snapshots. If not, AddRestored is not needed.
func (d *SuspectFinder) Any() bool { return len(d.destroys.moves) > 0 || len(d.destroyedCopies()) > 0 }

// destroyedCopies returns the imported versions that are destroyed and to which no known move leads, by their requested
// times.
func (d *SuspectFinder) destroyedCopies() map[int64][]importedVersion {
	if d.destroyedByTime != nil {
		return d.destroyedByTime
	}
	movesTo := map[dsv.Path][]Move{}
	for _, move := range d.destroys.moves {
		movesTo[move.To] = append(movesTo[move.To], move)
	}
	d.destroyedByTime = map[int64][]importedVersion{}
	for _, v := range d.imports {
		broughtByMove := func(m Move) bool { return m.NumberInCopy(m.First()) <= v.Number && v.Number <= m.NumberInCopy(m.Last) }
		if d.destroys.ExplicitlyDestroyed(v.Path, v.Number) && !slices.ContainsFunc(movesTo[v.Path], broughtByMove) {
			d.destroyedByTime[v.requested] = append(d.destroyedByTime[v.requested], v)
		}
	}
	return d.destroyedByTime
}

// AddRestored processes a chunk of a snapshot that is restored.
func (d *SuspectFinder) AddRestored(chunk *metapb.Chunk) error {
	if d.secrets == nil {
		d.secrets = secretRows{}
	}
	d.secrets.read(chunk, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		secret := d.secrets[path]
		survives := !v.GetDestroyed() && n > secret.GetDestroyedTo()
		suspect := SuspectVersion{Location: Location{path, n}, PublicNumber: n - secret.GetPurgedTo()}
		if to, isSuspect := d.newName(suspect.Location); isSuspect && survives {
			suspect.NewName = to
			d.moved = append(d.moved, suspect)
		}
		for _, c := range d.destroyedCopies()[v.GetRequestedAtUs()] {
			isOlder := v.GetImported() == nil || v.GetImported().GetAtUs() < c.importedAt && path.Key == c.Path.Key
			if isOlder {
				suspect.NewName = c.Path
				d.originals = append(d.originals, original{suspect, c.Location, survives})
			}
		}
	})
	return nil
}

// newName returns the name to which a version has moved. The version is suspect if it was destroyed there, or if it
// arrived there as destroyed, because below level 9 a later destroy of such a version leaves no trace.
func (d *SuspectFinder) newName(at Location) (_ dsv.Path, isSuspect bool) {
	chain := d.destroys.moveChain(at.Path, at.Number)
	isSuspect = d.DestroyedAfterMove(at.Path, at.Number)
	for _, move := range chain {
		isSuspect = isSuspect || at.Number <= move.row.GetDestroyedTo()
		at = Location{move.To, move.NumberInCopy(at.Number)}
	}
	return at.Path, isSuspect
}

// List returns the suspect versions, sorted by name and number. If the purge that completes a move is not known, only
// the requested time ties a copy to its original. All versions of that transaction are suspect then, unless one of them
// has the same key as the copy.
func (d *SuspectFinder) List() []SuspectVersion {
	keptKey := map[Location]bool{}
	for _, o := range d.originals {
		keptKey[o.copyAt] = keptKey[o.copyAt] || o.hasKeyOfCopy()
	}
	list := slices.Clone(d.moved)
	for _, o := range d.originals {
		if o.survives && (o.hasKeyOfCopy() || !keptKey[o.copyAt]) {
			list = append(list, o.SuspectVersion)
		}
	}
	slices.SortStableFunc(list, func(a, b SuspectVersion) int {
		return cmp.Or(cmp.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Number, b.Number))
	})
	return slices.CompactFunc(list, func(a, b SuspectVersion) bool { return a.Location == b.Location })
}
