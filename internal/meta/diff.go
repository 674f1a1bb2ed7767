package meta

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// HasConfigRow reports whether a piece of a partition's state has the CONFIG in force.
func HasConfigRow(p dsv.Partition, piece *metapb.State) bool {
	return slices.ContainsFunc(piece.GetRows(), func(r *metapb.Row) bool { return bytes.Equal(r.GetKey(), configKey(p)) })
}

// Diff finds the secrets with a change that one state of a partition has, and a base state lacks. A state that
// is merely behind the base has none. Give it all pieces of the base first. The zero Diff is ready.
type Diff struct {
	base      map[[sha256.Size]byte]bool // its facts
	destroyed map[dsv.Path]uint64        // Secret.DestroyedTo there
}

// fact is something that a row tells.
type fact struct {
	text   string
	lasts  bool   // it stays true after any later record...
	unless string // ...until this fact is true
	since  int64  // the place from which on it has been true, 0 if the row does not tell
}

func (d *Diff) has(text string) bool { return d.base[sha256.Sum256([]byte(text))] }

// Base takes a piece of the base.
func (d *Diff) Base(piece *metapb.State) {
	if d.base == nil {
		d.base, d.destroyed = map[[sha256.Size]byte]bool{}, map[dsv.Path]uint64{}
	}
	for _, r := range piece.GetRows() {
		path, destroyedTo, all := facts(r)
		if destroyedTo > 0 {
			d.destroyed[path] = destroyedTo
		}
		for _, f := range all {
			d.base[sha256.Sum256([]byte(f.text))] = true
		}
	}
}

// Lacks returns the secrets with a change in a piece of another state that the base lacks.
func (d *Diff) Lacks(piece *metapb.State) (paths []string) {
	for _, r := range piece.GetRows() {
		path, destroyedTo, all := facts(r)
		if destroyedTo > d.destroyed[path] || slices.ContainsFunc(all, func(f fact) bool { return f.lasts && !d.has(f.text) && !d.has(f.unless) }) {
			paths = append(paths, path.String())
		}
	}
	return paths
}

// Omits returns what a piece of a later state tells of the time before the place next, and the base lacks.
func (d *Diff) Omits(piece *metapb.State, next int64) []string {
	return subjects(piece, func(f fact) bool { return f.since > 0 && f.since < next && !d.has(f.text) })
}

// Premature returns what a piece of a state tells of its own place next, or a later one. A true state has nothing of that.
func Premature(piece *metapb.State, next int64) []string {
	return subjects(piece, func(f fact) bool { return f.since >= next })
}

// subjects returns what the rows are about that tell such a fact.
func subjects(piece *metapb.State, is func(fact) bool) (names []string) {
	for _, r := range piece.GetRows() {
		switch path, _, all := facts(r); {
		case !slices.ContainsFunc(all, is):
		case path == dsv.Path{}:
			names = append(names, "the marks of thefts")
		default:
			names = append(names, path.String())
		}
	}
	return names
}

// facts returns what a row tells: which versions of a secret were written, when they began and ended to be current,
// which are destroyed, how the secret stands now, and which shards were stolen.
func facts(r *metapb.Row) (path dsv.Path, destroyedTo uint64, all []fact) {
	key, v := r.GetKey(), &metapb.VersionRow{Interval: new(metapb.Interval)}
	var row proto.Message = v
	switch {
	case len(key) == prefixLen && key[prefixLen-1] == kindConfig:
		c := new(metapb.ConfigRow)
		_ = proto.Unmarshal(r.GetValue(), c) // JudgeRow refuses what cannot be read
		for rank, place := range c.GetStolen() {
			all = append(all, fact{text: fmt.Sprintf("stolen %d %d", rank, place), since: place})
		}
		return path, 0, all
	case len(key) < prefixLen+3:
		return path, 0, nil
	case key[prefixLen-1] == kindSecret:
		s := new(metapb.SecretRow)
		if path, ok := pathOf(key[prefixLen:]); ok && proto.Unmarshal(r.GetValue(), s) == nil {
			return path, s.GetDestroyedTo(), []fact{{text: fmt.Sprintf("%x is %x", key, r.GetValue()), since: s.GetChangedOffset()}}
		}
		return path, 0, nil
	case key[prefixLen-1] == kindInterval:
		key, row = key[:len(key)-4], v.Interval
	case key[prefixLen-1] != kindVersion:
		return path, 0, nil
	}
	path, _, ok := versionOfKey(key)
	if !ok || proto.Unmarshal(r.GetValue(), row) != nil {
		return path, 0, nil
	}
	of := fmt.Sprintf("%x", key[prefixLen:])
	note := func(holds bool, f fact, format string, detail ...any) {
		if f.text, f.lasts = of+fmt.Sprintf(format, detail...), true; holds {
			all = append(all, f)
		}
	}
	note(row == v, fact{since: v.GetCommittedOffset()}, " written %x %d %d %q", v.GetShareSet(), v.GetCommittedOffset(), v.GetPaddedSize(), v.GetAuthor())
	note(row == v, fact{unless: of + " destroyed"}, " has %x", v.GetDigests())
	note(true, fact{}, " from %d", v.GetInterval().GetFromUs())
	note(v.GetInterval().GetToUs() != 0, fact{}, " to %d", v.GetInterval().GetToUs())
	note(v.GetDestroyed(), fact{}, " destroyed")
	return path, 0, all
}
