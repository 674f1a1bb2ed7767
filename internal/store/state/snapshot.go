package state

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// snapshotPrefixes returns the prefixes of the rows of a partition's snapshot, in key order.
func snapshotPrefixes(p dsv.Partition) [][]byte {
	if p == commitlog.Control {
		return control.SnapshotPrefixes()
	}
	return [][]byte{meta.Prefix(p)}
}

// InSnapshot reports whether the row with this key belongs to a partition's snapshot.
func InSnapshot(p dsv.Partition, key []byte) bool { return hasAnyPrefix(key, snapshotPrefixes(p)) }

// SnapshotSums returns one checksum for each chunk of a partition's snapshot. A checksum covers its chunk and all later
// ones, so the first one identifies the snapshot. pause is called after each chunk, and its error ends the work.
func SnapshotSums(tx store.Txn, p dsv.Partition, pause func() error) ([][]byte, error) {
	var sums [][]byte
	err := cutChunks(tx, snapshotPrefixes(p), func(chunk *metapb.Chunk) error {
		sums = append(sums, meta.RowsSum(chunk))
		return pause()
	})
	var rest []byte
	for i := len(sums) - 1; i >= 0; i-- {
		rest = meta.ChainSum(sums[i], rest)
		sums[i] = rest
	}
	return sums, err
}

// NoPause lets SnapshotSums run at full speed.
func NoPause() error { return nil }

// EachChunk calls each with every chunk of a partition's snapshot. sums are the SnapshotSums of the same tx.
func EachChunk(tx store.Txn, p dsv.Partition, sums [][]byte, each func(*metapb.Chunk) error) error {
	return cutChunks(tx, snapshotPrefixes(p), func(chunk *metapb.Chunk) error {
		chunk.Last = false // The last chunk of a snapshot is the one without a NextSum.
		sums = sums[1:]
		if len(sums) > 0 {
			chunk.NextSum = sums[0]
		}
		return each(chunk)
	})
}

// LogStartOf returns where a rebuilt log would start from this store's copy of a partition: the offset of the next
// record, and the checksum of the snapshot.
func LogStartOf(tx store.Txn, p dsv.Partition) (meta.LogStart, error) {
	sums, err := SnapshotSums(tx, p, NoPause)
	if err != nil {
		return meta.LogStart{}, err
	}
	applied, err := appliedOffset(tx, p)
	at := meta.LogStart{Next: applied + 1}
	copy(at.Sum[:], sums[0])
	return at, err
}

func appliedOffset(tx store.Txn, p dsv.Partition) (int64, error) {
	if p == commitlog.Control {
		offset, _, err := control.ReadOffset(tx)
		return offset, err
	}
	head, err := meta.ReadHead(tx, p)
	return head.Offset, err
}

// ValidateChunk returns an error for a chunk of an untrusted snapshot with which one node could activate keys of
// its own. Otherwise it returns the ids of the active tokens in the chunk. configs are the CONFIGs that have taken
// effect, now is the newest of them, and newLog is the generation of the log that is to begin with the snapshot.
func ValidateChunk(
	p dsv.Partition, chunk *metapb.Chunk, configs []*metapb.Config, current meta.Config, newLog int,
) (tokenIDs []string, err error) {
	for _, r := range chunk.GetRows() {
		if err := meta.ValidateRow(p, r, configs, current, newLog); err != nil {
			return nil, err
		}
		if err := control.ValidateRow(r, configs, newLog); err != nil {
			return nil, err
		}
		if id, ok := control.ActiveTokenID(r.GetKey()); ok {
			tokenIDs = append(tokenIDs, id)
		}
	}
	return tokenIDs, nil
}

// AddChunk writes one chunk of a partition's snapshot. It skips the rows that do not belong to that snapshot.
func AddChunk(ctx context.Context, st store.Store, p dsv.Partition, chunk *metapb.Chunk) error {
	return addRows(ctx, st, chunk, snapshotPrefixes(p))
}

// DropSnapshot removes a partition's snapshot, and the local rows that depend on it: missing shards, destroyed ranges,
// KeptShard rows, the tail and the leader epoch. HoldersConfirmedKey stays, or every store that was ever replaced would
// count as one that may still run.
func DropSnapshot(ctx context.Context, st store.Store, p dsv.Partition) error {
	hook.SnapshotDropped()
	own := [][]byte{
		MissingPrefix(p), partitionKey(destroyedRows, p), partitionKey(keptRows, p), partitionKey(tailRows, p), LeaderEpochKey(p),
	}
	return dropRows(ctx, st, append(snapshotPrefixes(p), own...)...)
}

// ResetSettings removes the settings, so that a node applies the control topic again from its start.
func ResetSettings(ctx context.Context, st store.Store) error {
	return dropRows(ctx, st, control.ResetPrefixes()...)
}
