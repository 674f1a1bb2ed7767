package meta

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// HasConfigRow reports whether a piece of a partition's state has the CONFIG in force.
func HasConfigRow(p dsv.Partition, piece *metapb.State) bool {
	return slices.ContainsFunc(piece.GetRows(), func(r *metapb.Row) bool { return bytes.Equal(r.GetKey(), configKey(p)) })
}

// Diff finds the secrets that differ between a base state of a partition and other states. Give it
// all pieces of the base first. The zero Diff is ready.
type Diff struct {
	base  map[[sha256.Size]byte]bool
	paths []string
}

// maxDiff is how many secrets a Diff remembers: a node can make up any number.
const maxDiff = 100_000

func rowSum(r *metapb.Row) [sha256.Size]byte {
	return [sha256.Size]byte(RowsSum(&metapb.State{Rows: []*metapb.Row{r}}))
}

// Base takes a piece of the base.
func (d *Diff) Base(piece *metapb.State) error {
	if d.base == nil {
		d.base = map[[sha256.Size]byte]bool{}
	}
	for _, r := range piece.GetRows() {
		d.base[rowSum(r)] = true
	}
	return nil
}

// Other takes a piece of another state. Each change of a secret changes its own row.
func (d *Diff) Other(piece *metapb.State) error {
	for _, r := range piece.GetRows() {
		name, secret := bytes.CutPrefix(r.GetKey()[min(prefixLen-1, len(r.GetKey())):], []byte{kindSecret})
		if path, ok := pathOf(name); secret && ok && !d.base[rowSum(r)] {
			d.paths = append(d.paths, path.String())
		}
	}
	if len(d.paths) > maxDiff {
		return errors.New("too many secrets differ")
	}
	return nil
}

// Paths returns the secrets, sorted.
func (d *Diff) Paths() []string { return slices.Compact(slices.Sorted(slices.Values(d.paths))) }
