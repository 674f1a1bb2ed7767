package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/store"
)

// ErrRow means that a row cannot be decoded.
var ErrRow = errors.New("replica: damaged row")

// The prefixes of the rows that a store has many of. The package comment describes them.
const (
	// ShardRows is the prefix of all shards.
	ShardRows = "rs"

	stagedRows    = "rx"
	missingRows   = "rh"
	strayRows     = "ra"
	destroyedRows = "rd"
	keptRows      = "rb"
	epochRows     = "re"
	tailRows      = "ry"
	spoolRows     = "rz"

	prefixLen = 2
)

func partitionKey(prefix string, p dsv.Partition) []byte {
	return binary.BigEndian.AppendUint16([]byte(prefix), uint16(p))
}

// ShardKey is the key of this node's shard of a share set.
func ShardKey(s dsv.ShareSet) []byte {
	return s.AppendBinary(append(make([]byte, 0, prefixLen+dsv.ShareSetSize), ShardRows...))
}

// ShardPrefix is the prefix of the keys of a partition's shards.
func ShardPrefix(p dsv.Partition) []byte { return partitionKey(ShardRows, p) }

// ShareSetOfKey returns the share set in a ShardKey, MissingKey or StrayKey.
func ShareSetOfKey(key []byte) (dsv.ShareSet, error) { return dsv.ShareSetFromBytes(key[prefixLen:]) }

// MissingKey is the key of a MissingShard.
func MissingKey(s dsv.ShareSet) []byte { return s.AppendBinary([]byte(missingRows)) }

// MissingPrefix is the prefix of the keys of a partition's missing shards.
func MissingPrefix(p dsv.Partition) []byte { return partitionKey(missingRows, p) }

// StrayKey holds when a shard was first found to belong to no version.
func StrayKey(s dsv.ShareSet) []byte { return s.AppendBinary([]byte(strayRows)) }

// StagedKey is the key of a StagedRow that has only this transaction.
func StagedKey(t dsv.TxID) []byte { return t.AppendBinary([]byte(stagedRows)) }

// LeaderEpochKey holds the leader epoch and the topic id of a partition's newest applied record.
func LeaderEpochKey(p dsv.Partition) []byte { return partitionKey(epochRows, p) }

// HoldersConfirmedKey holds the offset up to which enough peers have applied all changes of a partition's holders.
func HoldersConfirmedKey(p dsv.Partition) []byte { return partitionKey("rk", p) }

// NewRankKey exists from when this node gets a rank in a partition until it knows which shards it lacks there.
func NewRankKey(p dsv.Partition) []byte { return partitionKey("rw", p) }

// CheckpointSeenKey holds the offset of a partition's newest complete checkpoint, and when this store first saw it.
func CheckpointSeenKey(p dsv.Partition) []byte { return partitionKey("rt", p) }

// LeftGenerationKey exists once this store has left a generation of the log for good.
func LeftGenerationKey(generation int) []byte {
	return binary.BigEndian.AppendUint64([]byte("rv"), uint64(generation))
}

// SeedsKey holds the seed of this store's keys, and then the seeds of its earlier keys. It is empty once another
// store of this node has replaced this one.
func SeedsKey() []byte { return []byte("ri") }

// LocationKey holds the location of the store.
func LocationKey() []byte { return []byte("rl") }

// CopiedSeedsKey holds the seeds that the store had when its location changed without a clean close. A process with
// these keys may still run at the old location.
func CopiedSeedsKey() []byte { return []byte("ro") }

// UncheckedKey exists until a store that may lack shards has checked all of them. Its value is empty unless the store
// has installed a snapshot from elsewhere.
func UncheckedKey() []byte { return []byte("ru") }

// FilledKey exists once this store has had all its shards.
func FilledKey() []byte { return []byte("rf") }

// MemberKey holds the public member key with which this store was last opened.
func MemberKey() []byte { return []byte("rm") }

// WritersKey holds how much the heaviest writers have lately added to this store.
func WritersKey() []byte { return []byte("rr") }

// Absent reports whether there is certainly no row with this key.
func Absent(tx store.Txn, key []byte) bool {
	_, err := tx.Get(key)
	return errors.Is(err, store.ErrNotFound)
}

// AppendPath appends the stored form of a path: the namespace and the key, each followed by a zero byte.
func AppendPath(b []byte, p dsv.Path) []byte {
	b = append(b, p.NS.String()...)
	b = append(b, 0)
	b = append(b, p.Key.String()...)
	return append(b, 0)
}

func decodePath(b []byte) (dsv.Path, error) {
	names, terminated := strings.CutSuffix(string(b), "\x00")
	ns, key, separated := strings.Cut(names, "\x00")
	if !terminated || !separated {
		return dsv.Path{}, ErrRow
	}
	return dsv.ParsePath(ns, key)
}

// PartitionName is what messages call a partition.
func PartitionName(p dsv.Partition) string {
	if p == commitlog.Control {
		return "the settings"
	}
	return fmt.Sprintf("partition %d", p)
}
