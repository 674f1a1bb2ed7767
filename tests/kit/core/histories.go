package core

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// CheckHistories reads a whole partition: its running digest is that of its rows, the versions
// of each secret are 1 to m, their intervals are ordered and disjoint, and no two versions have
// one share set (I3, I7 and I10 of docs/design/invariants.md). The tests of package meta look at more.
func CheckHistories(tx store.Txn, p dsv.Partition) error {
	h, err := meta.ReadHead(tx, p)
	if err != nil {
		return err
	}
	if d, err := meta.DigestOf(tx, p); err != nil || d != h.Digest {
		return fmt.Errorf("partition %d at %d: running digest %x, of the rows %x: %w", p, h.Offset, h.Digest, d, err)
	}
	sets := map[dsv.ShareSet]bool{}
	last, ends := map[dsv.Path]uint64{}, map[dsv.Path]int64{} // the latest end; -1 once an interval is open
	for after := []byte(nil); ; {
		page, next, err := meta.Versions(tx, p, after, 1000)
		if err != nil {
			return err
		}
		for _, v := range page {
			imported := v.Imported != nil // Its intervals may be empty, and may lie before those of purged versions.
			if imported && v.PublicNumber() <= 1 {
				ends[v.Path] = min(ends[v.Path], 0)
			}
			skipped := imported && v.Destroyed && v.ShareSet.Op >= dsv.MaxBatchOps
			if v.Number != last[v.Path]+1 || sets[v.ShareSet] && !skipped || len(v.Intervals) == 0 {
				return fmt.Errorf("%s: version %d follows %d; intervals %v, share set %v", v.Path, v.Number, last[v.Path], v.Intervals, v.ShareSet)
			}
			last[v.Path], sets[v.ShareSet] = v.Number, true
			for _, iv := range v.Intervals {
				if end := ends[v.Path]; end < 0 || iv.From < max(end, 1) || iv.To != 0 && iv.To < iv.From || iv.To == iv.From && !imported {
					return fmt.Errorf("%s version %d: interval %v after %d", v.Path, v.Number, iv, end)
				}
				if ends[v.Path] = iv.To; iv.To == 0 {
					ends[v.Path] = -1
				}
			}
		}
		if after = next; after == nil {
			return nil
		}
	}
}
