package state

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// metaRows is the prefix of the rows of package meta, in all partitions.
const metaRows = "m"

// backupPrefixes returns the prefixes of the rows of a backup, in key order. A backup has nothing that belongs to
// one data directory alone, and above all not the keys of the store.
func backupPrefixes() [][]byte {
	prefixes := append(control.BackupPrefixes(), []byte(metaRows), []byte(ShardRows), []byte(tailRows))
	slices.SortFunc(prefixes, bytes.Compare)
	return prefixes
}

// EachBackupChunk calls each with every chunk of a backup. Shards that are known to be damaged are left out.
func EachBackupChunk(tx store.Txn, each func(*metapb.Chunk) error) error {
	return cutUndamaged(tx, backupPrefixes(), each)
}

// AddBackupChunk writes one chunk of a backup. It skips rows that do not belong in a backup.
func AddBackupChunk(ctx context.Context, st store.Store, chunk *metapb.Chunk) error {
	return addRows(ctx, st, chunk, backupPrefixes())
}

// DropBackupRows removes all rows that a backup would have.
func DropBackupRows(ctx context.Context, st store.Store) error {
	return dropRows(ctx, st, backupPrefixes()...)
}

// EachShardListChunk calls each with every chunk of a list of this node's shards in a partition, staged ones
// included. The key of a row is a share set, and there are no values.
func EachShardListChunk(tx store.Txn, p dsv.Partition, each func(*metapb.Chunk) error) error {
	return cutUndamaged(tx, [][]byte{ShardPrefix(p)}, func(chunk *metapb.Chunk) error {
		for _, r := range chunk.GetRows() {
			r.Key = r.GetKey()[prefixLen:]
			r.Value = nil
		}
		return each(chunk)
	})
}

// cutUndamaged is cutChunks without the shards that are known to be damaged.
func cutUndamaged(tx store.Txn, prefixes [][]byte, each func(*metapb.Chunk) error) error {
	damaged := map[string]bool{}
	scanErr := store.Scan(tx, []byte(missingRows), func(row store.Row) error {
		m, err := DecodeMissing(row.Key, row.Value)
		if err == nil && m.State == ShardDamaged { // An unreadable row must not stop a backup.
			damaged[string(ShardKey(m.Set))] = true
		}
		return nil
	})
	cutErr := cutChunks(tx, prefixes, func(chunk *metapb.Chunk) error {
		chunk.Rows = slices.DeleteFunc(chunk.Rows, func(r *metapb.Row) bool { return damaged[string(r.GetKey())] })
		return each(chunk)
	})
	return errors.Join(scanErr, cutErr)
}
