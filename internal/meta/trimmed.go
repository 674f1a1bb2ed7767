package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// LastTrim returns an offset and a time, in µs, after which max_versions has destroyed no version in a partition.
// Secrets that were purged since do not count. Both are 0 if no secret has a trimmed version. It reads all secrets.
// The offset counts moves too, whose shards are kept in the same way.
func LastTrim(tx store.Txn, p dsv.Partition) (offset, at int64, err error) {
	err = store.Scan(tx, rowKey(p, kindSecret, 0), func(it store.Row) error {
		row, err := unmarshal[metapb.SecretRow](it)
		offset = max(offset, row.GetMovedOffset())
		if err != nil || row.GetTrimmedTo() == 0 {
			return err
		}
		at = max(at, row.GetBoundaryUs())
		if row.GetChangedOffset() <= offset {
			return nil
		}
		// Only a new version trims, so later changes of the secret do not count.
		path, _ := pathOf(it.Key[prefixLen:])
		committed, _, err := CommittedAt(tx, p, path, row.GetLastVersion())
		offset = max(offset, committed)
		return err
	})
	return offset, at, err
}

// CommittedAt returns the offset of a version's COMMIT, and whether the version was destroyed by its number.
func CommittedAt(tx store.Txn, p dsv.Partition, path dsv.Path, n uint64) (offset int64, named bool, err error) {
	row, _, err := get[metapb.VersionRow](tx, versionKey(p, path, n))
	return row.GetCommittedOffset(), row.GetDestroyed(), err
}
