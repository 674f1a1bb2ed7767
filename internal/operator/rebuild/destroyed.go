package rebuild

// This file handles the versions that one backup of a restore has, and that a later one has destroyed.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// restorable is a snapshot from a backup, and the versions in it that come back as destroyed.
type restorable struct {
	choice
	destroyed []meta.DestroyedVersion
	undone    []string // the moves of secrets that come back under their old names
}

// lostValues counts the secrets whose current value max_versions or a move has taken from too many backups.
func (r restorable) lostValues() int {
	return lists.Count(r.destroyed, func(e meta.DestroyedVersion) bool { return e.Live && !e.ExplicitlyDestroyed })
}

// bestRestorable evaluates the snapshot that same have. If trims or moves have taken current values of it, an older
// trusted backup may still form a set with the others, and then its snapshot is returned.
func (b *rebuild) bestRestorable(ctx context.Context, same, nodes []*reported, conf meta.Config, p int) restorable {
	wanted := b.restorableOf(ctx, same, nodes, conf, p)
	if wanted.lostValues() == 0 {
		return wanted
	}
	older := filter(nodes, func(n *reported) bool { return n.Starts[p].Next < same[0].Starts[p].Next })
	for _, earlier := range slices.Backward(bySnapshot(older, p)) {
		if !slices.ContainsFunc(earlier, b.trusts) {
			continue
		}
		r := b.restorableOf(ctx, earlier, nodes, conf, p)
		if r.lostValues() == 0 && len(r.shardless) <= len(wanted.shardless) && r.unsure == nil {
			b.printf("%s: max_versions or a move has left too few shards of %d values in the backup of %s, so an older backup is used",
				b.partitionName(p), wanted.lostValues(), ids(same))
			return r
		}
	}
	return wanted
}

// restorableOf finds the versions in the snapshot of same that later backups have destroyed. One comes back as
// destroyed if fewer than k backups have its shards, or if a trusted backup has explicitly destroyed it. So the claim
// of an untrusted backup destroys nothing that could be read.
func (b *rebuild) restorableOf(ctx context.Context, same, nodes []*reported, conf meta.Config, index int) restorable {
	r := restorable{choice: b.evaluate(ctx, candidate{same: same, witnesses: same}, nodes, conf, index)}
	later := filter(r.rivals, func(n *reported) bool { return n.Starts[index].Next > same[0].Starts[index].Next })
	if index == b.partitions() || len(later) == 0 {
		return r
	}
	p := dsv.Partition(index)
	var survivors meta.Survivors
	if err := readSnapshot(ctx, same, p, survivors.Add); err != nil {
		r.unsure = append(r.unsure, fmt.Sprintf("destroys in %s, which could not be read: %v", b.partitionName(index), err))
		return r
	}

	bySet := map[string]meta.DestroyedVersion{}
	var moved []meta.DestroyedVersion
	for _, group := range bySnapshot(later, index) {
		ended, err := survivors.DestroyedIn(func(each func(*metapb.Chunk) error) error {
			return readSnapshot(ctx, group, p, each)
		})
		if err != nil {
			r.unsure = append(r.unsure, fmt.Sprintf("destroys that %s has, which could not be read: %v", ids(group), err))
			continue
		}
		trusted := slices.ContainsFunc(group, b.trusts)
		for _, e := range ended {
			_, few := r.fewShards[e.Set]
			if e.Moved() {
				moved = append(moved, e)
			}
			copyDestroyed := e.Moved() && b.destroys.ExplicitlyDestroyed(e.Path, e.Number)
			if few && r.allListed || e.ExplicitlyDestroyed && trusted || copyDestroyed {
				claimed := b.doubts.DestroyedAfterMove(e.Path, e.Number) // Nodes then drop its shards, so it is no loss.
				e.ExplicitlyDestroyed = e.ExplicitlyDestroyed || copyDestroyed || claimed || bySet[e.Set].ExplicitlyDestroyed
				bySet[e.Set] = e
			}
		}
	}
	r.destroyed = slices.SortedFunc(maps.Values(bySet), func(x, y meta.DestroyedVersion) int {
		return cmp.Or(cmp.Compare(x.Path.String(), y.Path.String()), cmp.Compare(x.Number, y.Number))
	})

	r.undone = sortedSet(lists.FilterMap(moved, func(e meta.DestroyedVersion) (string, bool) {
		_, destroyed := bySet[e.Set]
		return fmt.Sprintf("%s, moved to %s", e.Path, e.MovedTo), !destroyed
	}))

	r.shardless = nil
	for set, path := range r.fewShards {
		if _, destroyed := bySet[set]; !destroyed {
			r.shardless = append(r.shardless, path.String())
		}
	}
	r.shardless = sortedSet(r.shardless)
	return r
}

// printDestroyed names the versions that come back as destroyed, and warns if other backups might have saved some.
func (b *rebuild) printDestroyed(destroyed []meta.DestroyedVersion) {
	for _, e := range destroyed {
		what := fmt.Sprintf("version %d of %s", e.PublicNumber, e.Path)
		if e.Live {
			what += ", which leaves that secret without a value"
		}
		switch {
		case e.ExplicitlyDestroyed:
			b.printf("destroyed between the backups, and so restored as destroyed: %s", what)
		case e.Moved():
			b.printf("lost, since its move to %s has left too few shards in these backups, and restored as destroyed: %s", e.MovedTo, what)
		default:
			b.printf("lost, since max_versions has left too few shards in these backups, and restored as destroyed: %s", what)
		}
	}
	if slices.ContainsFunc(destroyed, func(e meta.DestroyedVersion) bool { return !e.ExplicitlyDestroyed }) {
		b.printf("WARNING: backups of other nodes from the same time may still have these shards. " +
			"Keep all backups, and see docs/operate/restore.md#versions-are-lost")
	}
}

// markDestroyed destroys b.destroyed in a copy of each snapshot that has some. It makes the copy in st, and puts it
// into snapshotIDs and from instead of the nodes.
func (b *rebuild) markDestroyed(ctx context.Context, st store.Store, snapshotIDs []meta.LogStart, from [][]*reported) error {
	for i, destroyed := range b.destroyed {
		if len(destroyed) == 0 {
			continue
		}
		p := dsv.Partition(i)
		err := copySnapshot(ctx, st, p, from[i]...) // If catchUp has made the copy, this writes the same rows again.
		for _, e := range destroyed {
			if err != nil {
				break
			}
			err = store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) error {
				return meta.MarkDestroyed(tx, p, e.Path, e.Number)
			})
		}
		if err == nil {
			snapshotIDs[i], err = snapshotIDIn(ctx, st, p)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", state.PartitionName(p), err)
		}
		from[i] = copyIn(st, from[i][0], snapshotIDs)
	}
	return nil
}

// copyIn returns what stands for a node whose snapshot was copied into st, and has changed there.
func copyIn(st store.Store, of *reported, snapshotIDs []meta.LogStart) []*reported {
	return []*reported{{Client: of.Client, Report: recovery.Report{Starts: snapshotIDs}, source: &recovery.Source{Store: st}}}
}
