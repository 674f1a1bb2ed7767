package state

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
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
	return wire.Marshal(&wire.HoleRow{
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
	var row wire.HoleRow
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

// Destroyed is a range of destroyed versions of one secret whose shards are still to be removed.
type Destroyed struct {
	Partition      dsv.Partition
	Path           dsv.Path
	After, Through uint64 // The range has the versions above After, up to and including Through.
}

const destroyedSize = 16

// Key returns the key of the range's row. A secret has at most one.
func (d Destroyed) Key() []byte { return AppendPath(partitionKey(destroyedRows, d.Partition), d.Path) }

// Encode returns the value of the range's row.
func (d Destroyed) Encode() []byte {
	row := binary.BigEndian.AppendUint64(nil, d.After)
	return binary.BigEndian.AppendUint64(row, d.Through)
}

// Resume returns d with the lower bound of the stored range of the same secret, if there is one.
func (d Destroyed) Resume(tx store.Txn) (Destroyed, error) {
	row, err := store.Value(tx, d.Key())
	if err != nil || row == nil {
		return d, err
	}
	if len(row) != destroyedSize {
		return d, ErrRow
	}
	d.After = binary.BigEndian.Uint64(row)
	return d, nil
}

// FirstDestroyed returns the first stored range, or nil if there is none, and whether more follow.
func FirstDestroyed(tx store.Txn) (d *Destroyed, more bool, err error) {
	rows, more, err := tx.Scan([]byte(destroyedRows), store.Page{Limit: 1})
	if err != nil || len(rows) == 0 {
		return nil, false, err
	}
	key, value := rows[0].Key, rows[0].Value
	path, err := decodePath(key[min(prefixLen+2, len(key)):])
	if err != nil || len(value) != destroyedSize {
		return nil, false, ErrRow
	}
	return &Destroyed{
		Partition: dsv.Partition(binary.BigEndian.Uint16(key[prefixLen:])),
		Path:      path,
		After:     binary.BigEndian.Uint64(value),
		Through:   binary.BigEndian.Uint64(value[8:]),
	}, more, nil
}
