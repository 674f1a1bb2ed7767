package state

import (
	"encoding/binary"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
)

// The kinds of rows below keptRows and a partition.
const (
	keptShardKind = 's'
	trimRangeKind = 'r'
	trimsKind     = 'g'
)

func keptKey(p dsv.Partition, kind byte) []byte { return append(partitionKey(keptRows, p), kind) }

// KeptShard is the row which records that the shard of a trimmed version stays under its ShardKey for a while. A backup
// of another node may have that version as live, so this node's backups include the shard like any other.
type KeptShard struct {
	ShardRef
	Trimmed int64     // the offset of the record that trimmed the version, or a later one
	Since   time.Time // by this node's clock
	Bytes   int64     // the size that it is accounted with
}

const keptShardSize = 3*8 + dsv.ShareSetSize

// KeptPrefix is the prefix of the keys of a partition's KeptShards.
func KeptPrefix(p dsv.Partition) []byte { return keptKey(p, keptShardKind) }

// KeptKey is the key of the KeptShard of a version.
func KeptKey(p dsv.Partition, path dsv.Path, version uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendPath(KeptPrefix(p), path), version)
}

// Key returns the key of the row.
func (k KeptShard) Key() []byte { return KeptKey(k.Set.Tx.Partition, k.Path, k.Version) }

// Encode returns the value of the row.
func (k KeptShard) Encode() []byte {
	row := make([]byte, 0, keptShardSize)
	for _, n := range []int64{k.Trimmed, k.Since.UnixMicro(), k.Bytes} {
		row = binary.BigEndian.AppendUint64(row, uint64(n))
	}
	return k.Set.AppendBinary(row)
}

// DecodeKept decodes a row under KeptKey.
func DecodeKept(row store.Row) (KeptShard, error) {
	begin, end := len(KeptPrefix(0)), len(row.Key)-8
	if end < begin || len(row.Value) != keptShardSize {
		return KeptShard{}, ErrRow
	}
	path, pathErr := decodePath(row.Key[begin:end])
	set, setErr := dsv.ShareSetFromBytes(row.Value[3*8:])
	if pathErr != nil || setErr != nil {
		return KeptShard{}, ErrRow
	}
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(row.Value[8*i:])) }
	return KeptShard{
		ShardRef: ShardRef{Path: path, Version: binary.BigEndian.Uint64(row.Key[end:]), Set: set},
		Trimmed:  number(0),
		Since:    time.UnixMicro(number(1)),
		Bytes:    number(2),
	}, nil
}

// ReadKept returns the KeptShard of a version, or nil if its shard is not kept.
func ReadKept(tx store.Txn, p dsv.Partition, path dsv.Path, version uint64) (*KeptShard, error) {
	key := KeptKey(p, path, version)
	value, err := store.Value(tx, key)
	if err != nil || value == nil {
		return nil, err
	}
	k, err := DecodeKept(store.Row{Key: key, Value: value})
	return &k, err
}

// FirstKept returns the lowest version of a secret whose shard is kept, or 0.
func FirstKept(tx store.Txn, p dsv.Partition, path dsv.Path) (uint64, error) {
	rows, _, err := tx.Scan(AppendPath(KeptPrefix(p), path), store.Page{Limit: 1})
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	k, err := DecodeKept(rows[0])
	return k.Version, err
}

// EachKept calls visit with every KeptShard of a partition, until visit returns an error.
func EachKept(tx store.Txn, p dsv.Partition, visit func(KeptShard) error) error {
	return store.Scan(tx, KeptPrefix(p), func(row store.Row) error {
		k, err := DecodeKept(row)
		if err != nil {
			return err
		}
		return visit(k)
	})
}
