package extract

// This file chooses the snapshot of a partition by the rules of a restore: see backupSnapshot in package rebuild.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// partition is what a set has of one partition.
type partition struct {
	id      dsv.Partition
	holders int // how many of the backups are of its holders

	// snapshots has the newest one that k holders have reached, and then the older ones. After choose, the first one is
	// the one that counts.
	snapshots []*snapshot
}

// snapshot is the state of a partition in one backup.
type snapshot struct {
	base    *source
	offset  int64
	newer   sources                          // the others that have read at least as far, the furthest first
	ended   map[string]meta.DestroyedVersion // its versions that those have destroyed, by share set
	secrets []*secret
}

func (p *partition) taken() *snapshot { return p.snapshots[0] }

// findSnapshots sets p.snapshots. With fewer than k holders it takes the oldest backup, which can still name what is
// lost.
func (p *partition) findSnapshots(all sources, conf meta.Config) error {
	offsets := map[*source]int64{}
	for _, src := range all {
		offset, err := meta.ReadOffset(&src.metadata, p.id)
		if err != nil {
			return fmt.Errorf("%s: %w", src.File, err)
		}
		offsets[src] = offset
	}
	newestFirst := slices.SortedStableFunc(slices.Values(all), func(a, b *source) int {
		return cmp.Or(cmp.Compare(offsets[b], offsets[a]), b.Time.Compare(a.Time))
	})
	holders := 0
	for i, base := range newestFirst {
		if conf.Holds(int(p.id), base.Node) {
			holders++
		}
		tooNew := holders < conf.Q.K && i < len(all)-1
		repeats := len(p.snapshots) > 0 && offsets[base] == offsets[newestFirst[i-1]]
		if tooNew || repeats {
			continue
		}
		newer := slices.DeleteFunc(slices.Clone(newestFirst), func(src *source) bool {
			return src == base || offsets[src] < offsets[base]
		})
		p.snapshots = append(p.snapshots, &snapshot{base: base, offset: offsets[base], newer: newer})
	}
	return nil
}

// findEnded sets the ended versions of each snapshot. Only secrets in which the backups differ can have any.
func (p *partition) findEnded(all sources, differs map[dsv.Path]bool, destroys *meta.DestroyIndex) error {
	chunks := map[*source]*metapb.Chunk{}
	for _, src := range all {
		chunk := new(metapb.Chunk)
		chunks[src] = chunk
		err := store.Scan(&src.metadata, meta.Prefix(p.id), func(row store.Row) error {
			if path, _ := meta.SecretOfRow(row.Key); differs[path] {
				chunk.Rows = append(chunk.Rows, &metapb.Row{Key: row.Key, Value: row.Value})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, snap := range p.snapshots {
		var survivors meta.Survivors
		if err := survivors.Add(chunks[snap.base]); err != nil {
			return err
		}
		snap.ended = map[string]meta.DestroyedVersion{}
		for _, src := range snap.newer {
			ended, err := survivors.DestroyedIn(func(each func(*metapb.Chunk) error) error { return each(chunks[src]) })
			if err != nil {
				return err
			}
			for _, e := range ended {
				e.ExplicitlyDestroyed = destroys.ExplicitlyDestroyed(e.Path, e.Number)
				e.MovedTo = cmp.Or(e.MovedTo, snap.ended[e.Set].MovedTo)
				snap.ended[e.Set] = e
			}
		}
	}
	return nil
}

// choose keeps the first snapshot, unless max_versions has taken current values of it and an older one has all its own.
// The versions of the secrets in which the backups differ must have been rebuilt.
func (p *partition) choose() {
	trimmed, shardless := p.taken().losses()
	if trimmed == 0 {
		return
	}
	for i, older := range p.snapshots {
		if t, s := older.losses(); t == 0 && s <= shardless {
			p.snapshots = p.snapshots[i:]
			return
		}
	}
}

// losses counts, among the secrets in which the backups differ, those whose current value max_versions has taken from
// too many backups, and those with a version that lacks shards though nothing has destroyed it.
func (s *snapshot) losses() (trimmed, shardless int) {
	count := func(lost func(*version) bool) int {
		return lists.Count(s.secrets, func(sec *secret) bool { return sec.differs && slices.ContainsFunc(sec.versions, lost) })
	}
	trimmed = count(func(v *version) bool { return !v.rebuilt && v.outcome == trimmedLater && v.live })
	shardless = count(func(v *version) bool { return !v.rebuilt && v.outcome == unchanged && v.state != dsv.VersionDestroyed })
	return trimmed, shardless
}
