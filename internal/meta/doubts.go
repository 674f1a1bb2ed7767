package meta

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Doubt is a version that a state has, and that may have been destroyed after a move.
type Doubt struct {
	Location
	Public  uint64 // the number by which callers know it in that state
	NewName dsv.Path
}

// Doubts finds the versions that a restore would bring back although they may have been destroyed under another name.
// Give the newest state of each partition to AddNewest, and then the states that are restored to AddRestored, each in
// order. The zero value is ready.
type Doubts struct {
	fates   Fates
	imports map[Location]imported
	ended   map[int64][]imported // see endedCopies

	secrets   secretRows
	found     map[Location]Doubt
	originals map[imported]map[Doubt]bool // for each of ended, the versions that it may be a copy of, and which of them survive
}

// imported is a version that an import or a move has written.
type imported struct {
	Location
	requested int64 // when its original was written, which all versions of one transaction share
	arrived   int64
}

// AddNewest takes a piece of a newest state.
func (d *Doubts) AddNewest(piece *metapb.State) error {
	if d.imports == nil {
		d.imports = map[Location]imported{}
	}
	secretRows{}.read(piece, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		if at := (Location{path, n}); v.GetImported() != nil {
			d.imports[at] = imported{at, v.GetRequestedAtUs(), v.GetImported().GetAtUs()}
		}
	})
	return d.fates.Add(piece)
}

// Any reports whether the newest states give a reason to read the restored ones.
func (d *Doubts) Any() bool { return len(d.fates.moves) > 0 || len(d.endedCopies()) > 0 }

// endedCopies returns the destroyed versions that were imported, and to which no known move leads, by their requested times.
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

// AddRestored takes a piece of a state that is restored.
func (d *Doubts) AddRestored(piece *metapb.State) error {
	if d.secrets == nil {
		d.secrets = secretRows{}
		d.found = map[Location]Doubt{}
		d.originals = map[imported]map[Doubt]bool{}
	}
	d.secrets.read(piece, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		secret := d.secrets[path]
		survives := !v.GetDestroyed() && n > secret.GetDestroyedTo()
		doubt := Doubt{Location: Location{path, n}, Public: n - secret.GetPurgedTo()}
		if to, inDoubt := d.newName(doubt.Location); inDoubt && survives {
			doubt.NewName = to
			d.found[doubt.Location] = doubt
		}
		for _, c := range d.endedCopies()[v.GetRequestedAtUs()] {
			isOlder := v.GetImported() == nil || v.GetImported().GetAtUs() < c.arrived && path.Key == c.Path.Key
			if !isOlder {
				continue
			}
			if d.originals[c] == nil {
				d.originals[c] = map[Doubt]bool{}
			}
			doubt.NewName = c.Path
			d.originals[c][doubt] = survives
		}
	})
	return nil
}

// newName returns where a version has moved, if it was destroyed there or has arrived as destroyed. A destroy of the
// latter leaves no trace.
func (d *Doubts) newName(at Location) (_ dsv.Path, inDoubt bool) {
	route := d.fates.route(at.Path, at.Number)
	inDoubt = len(route) > 0 && d.fates.OnPurpose(at.Path, at.Number)
	for _, move := range route {
		inDoubt = inDoubt || at.Number <= move.row.GetDestroyedTo()
		at = Location{move.To, move.InCopy(at.Number)}
	}
	return at.Path, inDoubt
}

// List returns the versions in doubt, by name and number. Without the end of a move, only its requested time ties a
// copy to its original. So all versions of that transaction are in doubt, unless one of them has the key of the copy.
func (d *Doubts) List() (list []Doubt) {
	for c, originals := range d.originals {
		keptKey := false
		for doubt := range originals {
			keptKey = keptKey || doubt.Path.Key == c.Path.Key
		}
		for doubt, survives := range originals {
			if survives && (!keptKey || doubt.Path.Key == c.Path.Key) {
				d.found[doubt.Location] = doubt
			}
		}
	}
	for _, doubt := range d.found {
		list = append(list, doubt)
	}
	slices.SortFunc(list, func(a, b Doubt) int {
		return cmp.Or(cmp.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Number, b.Number))
	})
	return list
}
