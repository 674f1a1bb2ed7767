package state

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
)

// ShardState is the state of a shard at its holder.
type ShardState uint8

// The states of a shard.
const (
	ShardNotAsked ShardState = iota
	ShardGood
	ShardMissing
	ShardDamaged
)

func (s ShardState) String() string {
	return [...]string{"not-asked", "good", "missing", "damaged"}[min(s, ShardDamaged)]
}

// Lost reports whether the shard needs a repair.
func (s ShardState) Lost() bool { return s == ShardMissing || s == ShardDamaged }

// ShardRef names a holder's shard of one version.
type ShardRef struct {
	Path    dsv.Path
	Version uint64
	Set     dsv.ShareSet // It may be zero. With it, a helper need not look the version up.
}

// MissingShard is a shard that this node should have and lacks, with all that a repair needs to know.
type MissingShard struct {
	ShardRef
	PaddedSize int
	Digest     []byte     // of the shard
	State      ShardState // ShardMissing or ShardDamaged
	Due        time.Time  // when to repair it, by this node's clock
}

// Encode returns the value of the row under MissingKey.
func (m MissingShard) Encode() []byte {
	return wire.Marshal(&wire.MissingShardRow{
		Path:       AppendPath(nil, m.Path),
		Version:    m.Version,
		PaddedSize: uint32(m.PaddedSize),
		Digest:     m.Digest,
		State:      uint32(m.State),
		DueUs:      m.Due.UnixMicro(),
	})
}

// DecodeMissing decodes a row under MissingKey.
func DecodeMissing(key, value []byte) (MissingShard, error) {
	var row wire.MissingShardRow
	rowErr := wire.Unmarshal(value, &row, 0)
	path, pathErr := decodePath(row.Path)
	set, setErr := ShareSetOfKey(key)
	m := MissingShard{
		ShardRef:   ShardRef{Path: path, Version: row.Version, Set: set},
		PaddedSize: int(row.PaddedSize),
		Digest:     row.Digest,
		State:      ShardState(row.State),
		Due:        time.UnixMicro(row.DueUs),
	}
	return m, errors.Join(rowErr, pathErr, setErr)
}

// CountShards returns how many shards this node has, staged ones included.
func CountShards(tx store.Txn) (int, error) { return tx.Count([]byte(ShardRows)) }

// CountMissing returns how many shards this node should have and lacks.
func CountMissing(tx store.Txn) (int, error) { return tx.Count([]byte(missingRows)) }

// DestroyedRange is a range of destroyed versions of one secret whose shards are still to be removed or kept.
type DestroyedRange struct {
	Partition      dsv.Partition
	Path           dsv.Path
	After, Through uint64 // The range has the versions above After, up to and including Through.

	// Unless TrimmedBy is 0, max_versions has destroyed the versions above TrimmedAfter, at or before that offset.
	// These two have a row of their own, because earlier releases read the range's row.
	TrimmedAfter uint64
	TrimmedBy    int64

	stored bool
}

// Key returns the key of the range's row. A secret has at most one.
func (d DestroyedRange) Key() []byte {
	return AppendPath(partitionKey(destroyedRows, d.Partition), d.Path)
}

func (d DestroyedRange) trimKey() []byte {
	return AppendPath(keptKey(d.Partition, trimRangeKind), d.Path)
}

// Trimmed reports whether max_versions has destroyed a version of the range.
func (d DestroyedRange) Trimmed(version uint64) bool {
	return d.TrimmedBy != 0 && version > d.TrimmedAfter
}

// Save stores the range, or removes the stored one if nothing is left of it.
func (d DestroyedRange) Save(tx store.Txn) error {
	if d.After < d.Through {
		rangeErr := putPair(tx, d.Key(), d.After, d.Through)
		return errors.Join(rangeErr, putPair(tx, d.trimKey(), d.TrimmedAfter, uint64(d.TrimmedBy)))
	}
	if !d.stored {
		return nil
	}
	_, rangeErr := tx.Delete(d.Key())
	_, trimErr := tx.Delete(d.trimKey())
	return errors.Join(rangeErr, trimErr)
}

// MergeStored returns d merged with the stored range of the same secret, if there is one. If d is not a trim, no
// version of the result counts as trimmed, because a destroy of all versions also covers the trimmed ones.
func (d DestroyedRange) MergeStored(tx store.Txn) (DestroyedRange, error) {
	earlier, err := readDestroyed(tx, d.Partition, d.Path)
	if err != nil || !earlier.stored {
		return d, err
	}
	d.After = earlier.After
	d.stored = true
	if earlier.TrimmedBy != 0 {
		d.TrimmedAfter = earlier.TrimmedAfter
	}
	return d, nil
}

func readDestroyed(tx store.Txn, p dsv.Partition, path dsv.Path) (d DestroyedRange, err error) {
	d = DestroyedRange{Partition: p, Path: path}
	d.After, d.Through, err = readPair(tx, d.Key())
	d.stored = d.Through > 0
	if err != nil || !d.stored {
		return d, err
	}
	after, by, err := readPair(tx, d.trimKey())
	d.TrimmedAfter, d.TrimmedBy = after, int64(by)
	return d, err
}

// FirstDestroyed returns the first stored range, or nil if there is none, and whether more follow.
func FirstDestroyed(tx store.Txn) (*DestroyedRange, bool, error) {
	rows, more, err := tx.Scan([]byte(destroyedRows), store.Page{Limit: 1})
	if err != nil || len(rows) == 0 {
		return nil, false, err
	}
	key := rows[0].Key
	path, err := decodePath(key[min(prefixLen+2, len(key)):])
	if err != nil {
		return nil, false, ErrRow
	}
	d, err := readDestroyed(tx, dsv.Partition(binary.BigEndian.Uint16(key[prefixLen:])), path)
	d.stored = true
	return &d, more, err
}

func putPair(tx store.Txn, key []byte, a, b uint64) error {
	return tx.Put(key, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, a), b))
}

// readPair returns what putPair has stored, or zeros.
func readPair(tx store.Txn, key []byte) (a, b uint64, err error) {
	row, err := store.Value(tx, key)
	if err != nil || row == nil {
		return 0, 0, err
	}
	if len(row) != 16 {
		return 0, 0, ErrRow
	}
	return binary.BigEndian.Uint64(row), binary.BigEndian.Uint64(row[8:]), nil
}
