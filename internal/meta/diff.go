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

// Kept finds the versions of a state that are not destroyed. Give it the pieces in order.
type Kept struct {
	Sets      map[string]dsv.Path // the secret of each, by its share set
	Committed map[string]bool     // ids of the transactions that have taken effect lately
	destroyed map[dsv.Path]uint64 // SecretRow.DestroyedTo
}

// Add takes the next piece.
func (k *Kept) Add(piece *metapb.State) error {
	if k.Sets == nil {
		k.Sets, k.Committed, k.destroyed = map[string]dsv.Path{}, map[string]bool{}, map[dsv.Path]uint64{}
	}
	for _, r := range piece.GetRows() {
		key, v, tx := r.GetKey(), new(metapb.VersionRow), new(metapb.TxRow)
		if path, n, ok := versionOfKey(key); ok && key[prefixLen-1] == kindVersion {
			if proto.Unmarshal(r.GetValue(), v) == nil && !v.GetDestroyed() && n > k.destroyed[path] {
				k.Sets[string(v.GetShareSet())] = path
			}
		} else if path, secret, _ := facts(r); secret.GetDestroyedTo() > 0 {
			k.destroyed[path] = secret.GetDestroyedTo()
		} else if id, ok := txOfKey(key); ok && key[prefixLen-1] == kindTx {
			k.Committed[id.String()] = proto.Unmarshal(r.GetValue(), tx) == nil && TxState(tx.GetState()) == TxCommitted
		}
	}
	return nil
}

// Diff finds the secrets with a change that one state of a partition has, and a base state lacks. A state that
// is merely behind the base has none. Give it all pieces of the base first. The zero Diff is ready.
type Diff struct {
	base      map[[sha256.Size]byte]bool // its facts
	destroyed map[dsv.Path]uint64        // SecretRow.DestroyedTo there
	lastSet   map[dsv.Path]int64         // SecretRow.LastSetUs there
	mounts    map[string]*metapb.Mount   // by path
}

// Base takes a piece of the base.
func (d *Diff) Base(piece *metapb.State) {
	if d.base == nil {
		d.base, d.destroyed = map[[sha256.Size]byte]bool{}, map[dsv.Path]uint64{}
		d.lastSet = map[dsv.Path]int64{}
		d.mounts = map[string]*metapb.Mount{}
	}
	for _, r := range piece.GetRows() {
		if mount := mountOfRow(r); mount != nil {
			d.mounts[mount.GetPath()] = mount
		}
		path, secret, all := facts(r)
		if secret.GetLastSetUs() > 0 {
			d.lastSet[path] = secret.GetLastSetUs()
		}
		if secret.GetDestroyedTo() > 0 {
			d.destroyed[path] = secret.GetDestroyedTo()
		}
		for _, f := range all {
			d.base[sha256.Sum256([]byte(f))] = true
		}
	}
}

// Lacks returns the secrets and mounts with a change in a piece of another state that the base lacks.
func (d *Diff) Lacks(piece *metapb.State) (paths []string) {
	for _, r := range piece.GetRows() {
		if mount := mountOfRow(r); mount != nil {
			known := d.mounts[mount.GetPath()]
			if mount.GetRevision() >= known.GetRevision() && !proto.Equal(mount, known) {
				paths = append(paths, "the mount "+mount.GetPath())
			}
		}
		path, secret, all := facts(r)
		ahead := secret.GetDestroyedTo() > d.destroyed[path] || secret.GetLastSetUs() > d.lastSet[path]
		if ahead || slices.ContainsFunc(all, func(f string) bool { return !d.base[sha256.Sum256([]byte(f))] }) {
			paths = append(paths, path.String())
		}
	}
	return paths
}

// facts returns what a row tells of a secret and stays true after any later record: which versions were
// written, when they began and ended to be current, and which are destroyed. A secret's own row is returned whole.
func facts(r *metapb.Row) (path dsv.Path, secret *metapb.SecretRow, all []string) {
	key, v := r.GetKey(), &metapb.VersionRow{Interval: new(metapb.Interval)}
	var row proto.Message = v
	switch {
	case len(key) < prefixLen+3:
		return path, nil, nil
	case key[prefixLen-1] == kindSecret:
		s := new(metapb.SecretRow)
		if path, ok := pathOf(key[prefixLen:]); ok && proto.Unmarshal(r.GetValue(), s) == nil {
			return path, s, nil
		}
		return path, nil, nil
	case key[prefixLen-1] == kindInterval:
		key, row = key[:len(key)-4], v.Interval
	case key[prefixLen-1] != kindVersion:
		return path, nil, nil
	}
	path, n, ok := versionOfKey(key)
	if !ok || proto.Unmarshal(r.GetValue(), row) != nil {
		return path, nil, nil
	}
	note := func(holds bool, what string, detail any) {
		if holds {
			all = append(all, fmt.Sprintf("%v %v %v %v\n", path, n, what, detail))
		}
	}
	note(row == v, "written", v.GetShareSet())
	note(true, "from", v.GetInterval().GetFromUs())
	note(v.GetInterval().GetToUs() != 0, "to", []any{v.GetInterval().GetToUs(), v.GetInterval().GetDeletedBy()})
	note(v.GetDestroyed(), "destroyed", nil)
	note(v.GetDestructionOfAll() != nil, "was the last that a destroy of all took", nil)
	return path, nil, all
}
