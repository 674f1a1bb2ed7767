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

// HasConfigRow reports whether a chunk of a partition's snapshot has the row of the active CONFIG.
func HasConfigRow(p dsv.Partition, chunk *metapb.Chunk) bool {
	return slices.ContainsFunc(chunk.GetRows(), func(r *metapb.Row) bool { return bytes.Equal(r.GetKey(), configKey(p)) })
}

// RetainedVersions collects the versions of a snapshot that are not destroyed. Add the chunks in order.
type RetainedVersions struct {
	Sets      map[string]dsv.Path // the secret of each, by its share set
	Committed map[string]bool     // ids of the transactions that have committed recently
	destroyed map[dsv.Path]uint64 // SecretRow.DestroyedTo
}

// Add processes the next chunk.
func (k *RetainedVersions) Add(chunk *metapb.Chunk) error {
	if k.Sets == nil {
		k.Sets, k.Committed, k.destroyed = map[string]dsv.Path{}, map[string]bool{}, map[dsv.Path]uint64{}
	}
	for _, r := range chunk.GetRows() {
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

// Diff finds the secrets with a change that one snapshot of a partition has and a base snapshot lacks. A snapshot that
// is merely behind the base has no such change. Add all chunks of the base first. The zero Diff is ready to use.
type Diff struct {
	base      map[[sha256.Size]byte]bool // hashes of the base's facts
	destroyed map[dsv.Path]uint64        // SecretRow.DestroyedTo in the base
	lastSet   map[dsv.Path]int64         // SecretRow.LastSetUs in the base
	mounts    map[string]*metapb.Mount   // by path
}

// AddBase processes a chunk of the base.
func (d *Diff) AddBase(chunk *metapb.Chunk) {
	if d.base == nil {
		d.base, d.destroyed = map[[sha256.Size]byte]bool{}, map[dsv.Path]uint64{}
		d.lastSet = map[dsv.Path]int64{}
		d.mounts = map[string]*metapb.Mount{}
	}
	for _, r := range chunk.GetRows() {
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

// MissingFromBase returns the secrets and mounts for which a chunk of another snapshot has a change that the base
// lacks.
func (d *Diff) MissingFromBase(chunk *metapb.Chunk) (paths []string) {
	for _, r := range chunk.GetRows() {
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

// facts returns the statements about a secret that follow from a row and that no later record can undo: which versions
// were written, when each became current and stopped being so, and which are destroyed. For a secret's own row it
// returns the decoded row instead.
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
