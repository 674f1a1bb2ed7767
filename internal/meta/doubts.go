package meta

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// SuspectVersion is a version that a snapshot has, but that may have been destroyed after it moved to another name.
type Doubt struct {
	Location
	Public  uint64 // the number by which callers know it in that snapshot
	NewName dsv.Path
}

// SuspectFinder finds the versions that a restore would bring back although they may have been destroyed under another
// name. Pass the chunks of each partition's newest snapshot to AddNewest, and then those of the snapshots to restore to
// AddRestored, each in order. The zero value is ready to use.
type Doubts struct {
	fates   Fates
	imports []imported
	ended   map[int64][]imported // see endedCopies

	secrets   secretRows
	moved     []Doubt    // those whose move is known from the purge that completed it
	originals []original // of the versions in destroyedByTime
}

// imported is a version that an import or a move has written.
type imported struct {
	Location
	requested int64 // when its original was written, which all versions of one transaction share
	arrived   int64
}

// original is a restored version from which an imported one may have been copied.
type original struct {
	Doubt
	of       Location
	survives bool
}

func (o original) hasKeyOfCopy() bool { return o.Path.Key == o.of.Path.Key }

// AddNewest processes a chunk of a partition's newest snapshot.
func (d *Doubts) AddNewest(chunk *metapb.Chunk) error {
	secretRows{}.read(chunk, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		if v.GetImported() != nil {
			d.imports = append(d.imports, imported{Location{path, n}, v.GetRequestedAtUs(), v.GetImported().GetAtUs()})
		}
	})
	return d.fates.Add(chunk)
}

// Any reports whether there can be suspect versions, given the newest snapshots. If not, AddRestored is not needed.
func (d *Doubts) Any() bool { return len(d.fates.moves) > 0 || len(d.endedCopies()) > 0 }

// destroyedCopies returns the imported versions that are destroyed and to which no known move leads, by their requested
// times.
func (d *Doubts) endedCopies() map[int64][]imported {
	if d.ended != nil {
		return d.ended
	}
	arrivals := map[dsv.Path][]Move{}
	for _, move := range d.fates.moves {
		arrivals[move.To] = append(arrivals[move.To], move)
	}
	d.ended = map[int64][]imported{}
	for _, v := range d.imports {
		brought := func(m Move) bool { return m.InCopy(m.First()) <= v.Number && v.Number <= m.InCopy(m.Last) }
		if d.fates.OnPurpose(v.Path, v.Number) && !slices.ContainsFunc(arrivals[v.Path], brought) {
			d.ended[v.requested] = append(d.ended[v.requested], v)
		}
	}
	return d.ended
}

// AddRestored processes a chunk of a snapshot that is restored.
func (d *Doubts) AddRestored(chunk *metapb.Chunk) error {
	if d.secrets == nil {
		d.secrets = secretRows{}
	}
	d.secrets.read(chunk, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		secret := d.secrets[path]
		survives := !v.GetDestroyed() && n > secret.GetDestroyedTo()
		doubt := Doubt{Location: Location{path, n}, Public: n - secret.GetPurgedTo()}
		if to, inDoubt := d.newName(doubt.Location); inDoubt && survives {
			doubt.NewName = to
			d.moved = append(d.moved, doubt)
		}
		for _, c := range d.endedCopies()[v.GetRequestedAtUs()] {
			isOlder := v.GetImported() == nil || v.GetImported().GetAtUs() < c.arrived && path.Key == c.Path.Key
			if isOlder {
				doubt.NewName = c.Path
				d.originals = append(d.originals, original{doubt, c.Location, survives})
			}
		}
	})
	return nil
}

// newName returns the name to which a version has moved. The version is suspect if it was destroyed there, or if it
// arrived there as destroyed, because a later destroy of such a version leaves no trace.
func (d *Doubts) newName(at Location) (_ dsv.Path, inDoubt bool) {
	route := d.fates.route(at.Path, at.Number)
	inDoubt = len(route) > 0 && d.fates.OnPurpose(at.Path, at.Number)
	for _, move := range route {
		inDoubt = inDoubt || at.Number <= move.row.GetDestroyedTo()
		at = Location{move.To, move.InCopy(at.Number)}
	}
	return at.Path, inDoubt
}

// List returns the suspect versions, sorted by name and number. If the purge that completes a move is not known, only
// the requested time ties a copy to its original. All versions of that transaction are suspect then, unless one of them
// has the same key as the copy.
func (d *Doubts) List() []Doubt {
	keptKey := map[Location]bool{}
	for _, o := range d.originals {
		keptKey[o.of] = keptKey[o.of] || o.hasKeyOfCopy()
	}
	list := slices.Clone(d.moved)
	for _, o := range d.originals {
		if o.survives && (o.hasKeyOfCopy() || !keptKey[o.of]) {
			list = append(list, o.Doubt)
		}
	}
	slices.SortStableFunc(list, func(a, b Doubt) int {
		return cmp.Or(cmp.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Number, b.Number))
	})
	return slices.CompactFunc(list, func(a, b Doubt) bool { return a.Location == b.Location })
}
