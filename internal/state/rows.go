package state

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

var ErrRow = errors.New("replica: damaged row")

// PartKey is the key of a partition's row of some kind, or the prefix of several. doc.go lists the kinds.
func PartKey(kind byte, p dsv.Partition) []byte {
	return binary.BigEndian.AppendUint16([]byte{'r', kind}, uint16(p))
}

func MissingPrefix(p dsv.Partition) []byte { return PartKey('h', p) }
func GonePrefix(p dsv.Partition) []byte    { return PartKey('d', p) }
func EpochKey(p dsv.Partition) []byte      { return PartKey('e', p) }
func KnownKey(p dsv.Partition) []byte      { return PartKey('k', p) }

func ShardKey(s dsv.ShareSet) []byte   { return s.AppendBinary([]byte{'r', 's'}) }
func MissingKey(s dsv.ShareSet) []byte { return s.AppendBinary([]byte{'r', 'h'}) }
func StrayKey(s dsv.ShareSet) []byte   { return s.AppendBinary([]byte{'r', 'a'}) }
func LeftKey(generation int) []byte {
	return binary.BigEndian.AppendUint64([]byte{'r', 'v'}, uint64(generation))
}
func StagedKey(t dsv.TxID) []byte { return t.AppendBinary([]byte{'r', 'x'}) }

func AppendPath(b []byte, p dsv.Path) []byte {
	b = append(b, p.NS.String()...)
	b = append(b, 0)
	b = append(b, p.Key.String()...)
	return append(b, 0)
}

// WalkKey is there while a partition has to be looked through for shards that this node has not got yet.
func WalkKey(p dsv.Partition) []byte { return PartKey('w', p) }

// SeenKey has the place of a partition's newest whole checkpoint, and when this store first saw it, in microseconds.
func SeenKey(p dsv.Partition) []byte { return PartKey('t', p) }

// StoreSeedKey has the random bytes that the keys of this store are made of, followed by the seeds
// of earlier stores; empty once another store of this node has taken its place.
var StoreSeedKey = []byte{'r', 'i'}

// HomeKey has Config.Home, and elsewhereKey what storeSeedKey had when that changed: processes with
// these keys may go on elsewhere.
var HomeKey, ElsewhereKey = []byte{'r', 'l'}, []byte{'r', 'o'}

// UncheckedKey exists until a store that may lack shards has looked for all of them. It survives restarts.
// It is empty unless the store has taken a state from elsewhere.
var UncheckedKey = []byte{'r', 'u'}

// FilledKey is there once this store had all its shards.
var FilledKey = []byte{'r', 'f'}

// MemberKey has the public key of this member, as compareKeys has noted it.
var MemberKey = []byte{'r', 'm'}

// MissingShard is a version whose shard this node should have and has not. It has all that it takes to make the shard again.
type MissingShard struct {
	ShardRef
	PaddedSize int
	Digest     []byte     // of the shard
	State      ShardState // missing or damaged
	Due        time.Time  // when it is to be made again, by this node's clock
}

func (h MissingShard) Encode() []byte {
	return wire.Marshal(&wire.HoleRow{Path: AppendPath(nil, h.Path), Version: h.Version, PaddedSize: uint32(h.PaddedSize), Digest: h.Digest, State: uint32(h.State), DueUs: h.Due.UnixMicro()})
}

func DecodeMissing(key, value []byte) (MissingShard, error) {
	var row wire.HoleRow
	err1 := wire.Unmarshal(value, &row, 0)
	path, err2 := ReadPath(row.Path)
	set, err3 := dsv.ShareSetFromBytes(key[2:])
	return MissingShard{ShardRef{path, row.Version, set}, int(row.PaddedSize), row.Digest, ShardState(row.State), time.UnixMicro(row.DueUs)}, errors.Join(err1, err2, err3)
}

// ReadPath reads what appendPath has appended.
func ReadPath(b []byte) (dsv.Path, error) {
	names, ended := strings.CutSuffix(string(b), "\x00")
	ns, key, parted := strings.Cut(names, "\x00")
	if !ended || !parted {
		return dsv.Path{}, ErrRow
	}
	return dsv.ParsePath(ns, key)
}

// Staged is the row 'x': what a transaction will change here if it commits.
type Staged = wire.StagedRow

func decodeStaged(b []byte) (*Staged, error) {
	s := new(Staged)
	if wire.Unmarshal(b, s, dsv.MaxBatchOps) != nil || len(s.Prepare) != sha256.Size {
		return nil, ErrRow
	}
	return s, nil
}

// ChangedBy returns the secrets that a staged transaction would change.
func ChangedBy(s *Staged) (paths []dsv.Path, err error) {
	for _, o := range s.Ops {
		path, err := dsv.ParsePath(s.Namespace, o.Key)
		if err != nil {
			return nil, ErrRow
		}
		if metapb.OpKind(o.Kind) != metapb.OpKind_KEEP {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// ReadStaged reads the row 'x' of a transaction, nil if nothing is staged.
func ReadStaged(tx store.Txn, t dsv.TxID) (*Staged, error) {
	row, err := store.Value(tx, StagedKey(t))
	if err != nil || row == nil {
		return nil, err
	}
	return decodeStaged(row)
}

// EachStaged calls visit with every row 'x'.
func EachStaged(tx store.Txn, visit func(dsv.TxID, *Staged) error) error {
	return store.Scan(tx, []byte("rx"), func(row store.Row) error {
		t, err1 := dsv.TxIDFromBytes(row.Key[2:])
		s, err2 := decodeStaged(row.Value)
		if err1 != nil || err2 != nil {
			return ErrRow
		}
		return visit(t, s)
	})
}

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
	return [...]string{"not-asked", "good", "missing", "damaged"}[min(s, 3)]
}

// ShardRef is a version whose shard a holder has lost.
type ShardRef struct {
	Path    dsv.Path
	Version uint64
	Set     dsv.ShareSet // may be zero. With it a helper need not look the version up
}

// Absent reports whether there is certainly no such row.
func Absent(tx store.Txn, key []byte) bool {
	_, err := tx.Get(key)
	return errors.Is(err, store.ErrNotFound)
}

// PartitionName is what messages call a partition.
func PartitionName(p dsv.Partition) string {
	if p == commitlog.Control {
		return "the settings"
	}
	return fmt.Sprintf("partition %d", p)
}
