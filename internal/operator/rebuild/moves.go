package rebuild

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// indexDestroys sets b.doubts from the newest snapshot of each partition, and b.destroys from the newest trusted one.
func (b *rebuild) indexDestroys(ctx context.Context, nodes []*reported, conf meta.Config) error {
	b.doubts = meta.SuspectFinder{}
	for p := range b.partitions() {
		for _, same := range slices.Backward(bySnapshot(nodes, p)) {
			if readSnapshot(ctx, same, dsv.Partition(p), b.doubts.AddNewest) == nil { // compare names those that fail.
				break
			}
		}
	}
	b.destroys = meta.DestroyIndex{}
	trusted := filter(nodes, b.trusts)
	if !conf.Level.Has(format.IfUnchanged) || len(trusted) == 0 {
		return nil
	}
	for p := range b.partitions() {
		if err := b.addToDestroyIndex(ctx, b.newestReadable(ctx, trusted, p), p); err != nil {
			return err
		}
	}
	return nil
}

// newestReadable returns the nodes with the newest snapshot that can be read whole, or else those with the oldest.
// So a damaged backup that the restore does not need neither stops it nor adds a row.
func (b *rebuild) newestReadable(ctx context.Context, nodes []*reported, p int) []*reported {
	groups := bySnapshot(nodes, p)
	for _, same := range slices.Backward(groups[1:]) {
		err := readSnapshot(ctx, same, dsv.Partition(p), func(*metapb.Chunk) error { return nil })
		if err == nil {
			return same
		}
		b.printf("WARNING: %s in the backup of %s could not be read, so its moves and destroys are not known: %v", b.partitionName(p), ids(same), err)
	}
	return groups[0]
}

func (b *rebuild) addToDestroyIndex(ctx context.Context, same []*reported, p int) error {
	if err := readSnapshot(ctx, same, dsv.Partition(p), b.destroys.Add); err != nil {
		return fmt.Errorf("%s in the backup of %s: %w", b.partitionName(p), ids(same), err)
	}
	return nil
}

// countLostByMoves names the moves that the chosen snapshots tear apart, and counts the moved versions that come back
// under no name.
func (b *rebuild) countLostByMoves(ctx context.Context, from [][]*reported, conf meta.Config) (int, error) {
	if !conf.Level.Has(format.IfUnchanged) {
		return 0, nil
	}
	offsets := make([]int64, b.partitions())
	for p := range offsets {
		offsets[p] = from[p][0].Starts[p].Next - 1
		if slices.ContainsFunc(from[p], b.trusts) {
			continue // indexDestroys has read this snapshot, or a later one.
		}
		if err := b.addToDestroyIndex(ctx, from[p], p); err != nil {
			return 0, err
		}
	}
	torn := b.destroys.TornMoves(offsets)
	for _, move := range torn {
		b.printf("lost, since it was moved between these backups and is missing under both names: %s, moved to %s", move.From, move.To)
	}
	shardless := lists.Count(slices.Concat(b.destroyed...), func(e meta.DestroyedVersion) bool { return e.Moved() && !e.ExplicitlyDestroyed })
	return len(torn) + shardless, nil
}

// printDoubts names the versions that come back although they may have been destroyed after a move. It believes
// any backup, since it changes nothing.
func (b *rebuild) printDoubts(ctx context.Context, from [][]*reported) {
	destroyed := map[meta.Location]bool{}
	for p := range b.partitions() {
		for _, e := range b.destroyed[p] {
			destroyed[meta.Location{Path: e.Path, Number: e.Number}] = true
		}
	}
	if !b.doubts.Any() {
		return
	}
	for p := range b.partitions() {
		if err := readSnapshot(ctx, from[p], dsv.Partition(p), b.doubts.AddRestored); err != nil {
			b.printf("WARNING: %s could not be searched for versions that were destroyed after a move: %v", b.partitionName(p), err)
		}
	}
	for _, d := range b.doubts.List() {
		if !destroyed[d.Location] {
			b.printf("WARNING: version %d of %s comes back, and may have been destroyed under the name %s. If so, destroy it again",
				d.PublicNumber, d.Path, d.NewName)
		}
	}
}
