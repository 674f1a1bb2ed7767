package state

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// maxGaps bounds the gaps of one partition. Beyond it, the oldest ones are joined.
const maxGaps = 32

// Gap is the range of offsets [From, To). The snapshots at these offsets have a version that max_versions or a move has
// destroyed since, and of which the store has no shard.
type Gap struct{ From, To int64 }

// Coverage says for which snapshots of one partition a store has the shards: those up to Offset, except for the Gaps.
// Versions that were destroyed explicitly do not count.
type Coverage struct {
	Offset int64
	Gaps   []Gap // in order, and disjoint
	// Needed is the offset from which this partition has the copies of all secrets that the store's other partitions
	// have purged as moved.
	Needed int64
}

// Covers reports whether the store has the shards of the snapshot at an offset.
func (c Coverage) Covers(offset int64) bool {
	inGap := func(g Gap) bool { return g.From <= offset && offset < g.To }
	return offset <= c.Offset && !slices.ContainsFunc(c.Gaps, inGap)
}

// AddGap adds a gap, and joins it with those that it touches.
func (c *Coverage) AddGap(gap Gap) {
	if gap.From >= gap.To {
		return
	}
	all := append(slices.Clone(c.Gaps), gap)
	slices.SortFunc(all, func(a, b Gap) int { return cmp.Compare(a.From, b.From) })
	c.Gaps = all[:1]
	for _, g := range all[1:] {
		last := &c.Gaps[len(c.Gaps)-1]
		if g.From <= last.To {
			last.To = max(last.To, g.To)
		} else {
			c.Gaps = append(c.Gaps, g)
		}
	}
	if len(c.Gaps) > maxGaps {
		c.Gaps[1].From = c.Gaps[0].From
		c.Gaps = c.Gaps[1:]
	}
}

// EncodeCoverage returns the stored form of a list: for each element its offset, the number of its gaps, and their
// bounds, all as varints. Each Needed follows at the end, unless all are 0: earlier releases read only that form.
func EncodeCoverage(list ...Coverage) (b []byte) {
	for _, c := range list {
		b = binary.AppendVarint(b, c.Offset)
		b = binary.AppendVarint(b, int64(len(c.Gaps)))
		for _, g := range c.Gaps {
			b = binary.AppendVarint(b, g.From)
			b = binary.AppendVarint(b, g.To)
		}
	}
	if slices.ContainsFunc(list, func(c Coverage) bool { return c.Needed != 0 }) {
		for _, c := range list {
			b = binary.AppendVarint(b, c.Needed)
		}
	}
	return b
}

// DecodeCoverage is the inverse of EncodeCoverage for a list of n elements. b may be hostile.
func DecodeCoverage(b []byte, n int) ([]Coverage, error) {
	malformed := false
	next := func() int64 {
		number, size := binary.Varint(b)
		malformed = malformed || size <= 0
		b = b[max(size, 0):]
		return number
	}
	list := make([]Coverage, n)
	for i := range list {
		list[i].Offset = next()
		gaps := next()
		if gaps < 0 || gaps > maxGaps {
			return nil, ErrRow
		}
		for range gaps {
			list[i].Gaps = append(list[i].Gaps, Gap{From: next(), To: next()})
		}
	}
	if len(b) > 0 {
		for i := range list {
			list[i].Needed = next()
		}
	}
	if malformed || len(b) > 0 {
		return nil, ErrRow
	}
	return list, nil
}

// ReadTrims returns the gaps that a store has recorded for a partition. Offset is that of the newest trim that it has
// seen. A later trim came with a snapshot, or was applied by a release that keeps no shards.
func ReadTrims(tx store.Txn, p dsv.Partition) (Coverage, error) {
	row, err := store.Value(tx, keptKey(p, trimsKind))
	if err != nil || row == nil {
		return Coverage{}, err
	}
	list, err := DecodeCoverage(row, 1)
	if err != nil {
		return Coverage{}, err
	}
	return list[0], nil
}

// WriteTrims stores what ReadTrims returns.
func WriteTrims(tx store.Txn, p dsv.Partition, trims Coverage) error {
	return tx.Put(keptKey(p, trimsKind), EncodeCoverage(trims))
}

// CoverageOfAll returns the coverage of each partition in a backup of tx.
func CoverageOfAll(tx store.Txn, partitions int) (list []Coverage, err error) {
	list = make([]Coverage, partitions)
	for p := range dsv.Partition(partitions) {
		if list[p], err = CoverageOf(tx, p); err != nil {
			return nil, err
		}
	}
	for p := range dsv.Partition(partitions) {
		err := meta.EachMove(tx, p, func(move meta.Move) {
			if to := meta.PartitionOf(move.To.NS, partitions); to != p {
				list[to].Needed = max(list[to].Needed, move.CopyOffset())
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// CoverageOf returns the coverage of one partition, without Needed.
func CoverageOf(tx store.Txn, p dsv.Partition) (Coverage, error) {
	c, err := ReadTrims(tx, p)
	if err != nil {
		return c, err
	}
	lastTrim, _, err := meta.LastTrim(tx, p)
	if err != nil {
		return c, err
	}
	if lastTrim > c.Offset {
		c.AddGap(Gap{To: lastTrim})
	}
	// After a rollback, the scrub of an earlier release removes kept shards, but not their KeptShard rows.
	err = EachKept(tx, p, func(k KeptShard) error {
		shard, err := store.Value(tx, ShardKey(k.Set))
		if shard == nil {
			c.AddGap(Gap{To: k.Trimmed})
		}
		return err
	})
	if err != nil {
		return c, err
	}
	c.Offset, err = meta.ReadOffset(tx, p)
	return c, err
}
