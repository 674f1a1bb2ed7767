package replica

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

var errRow = errors.New("replica: damaged row")

// partKey is the key of a partition's row of some kind, or the prefix of several. doc.go lists the kinds.
func partKey(kind byte, p dsv.Partition) []byte {
	return binary.BigEndian.AppendUint16([]byte{'r', kind}, uint16(p))
}

func holePrefix(p dsv.Partition) []byte { return partKey('h', p) }
func gonePrefix(p dsv.Partition) []byte { return partKey('d', p) }
func epochKey(p dsv.Partition) []byte   { return partKey('e', p) }
func knownKey(p dsv.Partition) []byte   { return partKey('k', p) }

func shardKey(s dsv.ShareSet) []byte { return s.AppendBinary([]byte{'r', 's'}) }
func holeKey(s dsv.ShareSet) []byte  { return s.AppendBinary([]byte{'r', 'h'}) }
func strayKey(s dsv.ShareSet) []byte { return s.AppendBinary([]byte{'r', 'a'}) }
func leftKey(generation int) []byte {
	return binary.BigEndian.AppendUint64([]byte{'r', 'v'}, uint64(generation))
}
func stagedKey(t dsv.TxID) []byte { return t.AppendBinary([]byte{'r', 'x'}) }

func appendPath(b []byte, p dsv.Path) []byte {
	b = append(b, p.NS.String()...)
	b = append(b, 0)
	b = append(b, p.Key.String()...)
	return append(b, 0)
}

// walkKey is there while a partition has to be looked through for shards that this node has not got yet.
func walkKey(p dsv.Partition) []byte { return partKey('w', p) }

// seenKey has the place of a partition's newest whole checkpoint, and when this store first saw it, in microseconds.
func seenKey(p dsv.Partition) []byte { return partKey('t', p) }

// storeSeedKey has the random bytes that the keys of this store are made of, followed by the seeds
// of earlier stores; empty once another store of this node has taken its place.
var storeSeedKey = []byte{'r', 'i'}

// homeKey has Config.Home, and elsewhereKey what storeSeedKey had when that changed: processes with
// these keys may go on elsewhere.
var homeKey, elsewhereKey = []byte{'r', 'l'}, []byte{'r', 'o'}

// uncheckedKey exists until a store that may lack shards has looked for all of them. It survives restarts.
// It is empty unless the store has taken a state from elsewhere.
var uncheckedKey = []byte{'r', 'u'}

// filledKey is there once this store had all its shards.
var filledKey = []byte{'r', 'f'}

// memberKey has the public key of this member, as compareKeys has noted it.
var memberKey = []byte{'r', 'm'}

// Hole is a version whose shard this node should have and has not. It has all that it takes to make the shard again.
type Hole struct {
	Lost
	PaddedSize int
	Digest     []byte     // of the shard
	State      ShardState // missing or damaged
	Due        time.Time  // when it is to be made again, by this node's clock
}

// holeGrace is how long after its COMMIT a shard may still be on its way.
const holeGrace = 2 * time.Second

func (h Hole) encode() []byte {
	return wire.Marshal(&wire.HoleRow{Path: appendPath(nil, h.Path), Version: h.Version, PaddedSize: uint32(h.PaddedSize), Digest: h.Digest, State: uint32(h.State), DueUs: h.Due.UnixMicro()})
}

func decodeHole(key, value []byte) (Hole, error) {
	var row wire.HoleRow
	err1 := wire.Unmarshal(value, &row, 0)
	path, err2 := readPath(row.Path)
	set, err3 := dsv.ShareSetFromBytes(key[2:])
	return Hole{Lost{path, row.Version, set}, int(row.PaddedSize), row.Digest, ShardState(row.State), time.UnixMicro(row.DueUs)}, errors.Join(err1, err2, err3)
}

// readPath reads what appendPath has appended.
func readPath(b []byte) (dsv.Path, error) {
	names, ended := strings.CutSuffix(string(b), "\x00")
	ns, key, parted := strings.Cut(names, "\x00")
	if !ended || !parted {
		return dsv.Path{}, errRow
	}
	return dsv.ParsePath(ns, key)
}

// staged is the row 'x': what a transaction will change here if it commits.
type staged = wire.StagedRow

func decodeStaged(b []byte) (*staged, error) {
	s := new(staged)
	if wire.Unmarshal(b, s, dsv.MaxBatchOps) != nil || len(s.Prepare) != sha256.Size {
		return nil, errRow
	}
	return s, nil
}

// changedBy returns the secrets that a staged transaction would change.
func changedBy(s *staged) (paths []dsv.Path, err error) {
	for _, o := range s.Ops {
		path, err := dsv.ParsePath(s.Namespace, o.Key)
		if err != nil {
			return nil, errRow
		}
		if metapb.OpKind(o.Kind) != metapb.OpKind_KEEP {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// readStaged reads the row 'x' of a transaction, nil if nothing is staged.
func readStaged(tx store.Txn, t dsv.TxID) (*staged, error) {
	row, err := store.Value(tx, stagedKey(t))
	if err != nil || row == nil {
		return nil, err
	}
	return decodeStaged(row)
}

// eachStaged calls visit with every row 'x'.
func eachStaged(tx store.Txn, visit func(dsv.TxID, *staged) error) error {
	return store.Scan(tx, []byte("rx"), func(row store.Row) error {
		t, err1 := dsv.TxIDFromBytes(row.Key[2:])
		s, err2 := decodeStaged(row.Value)
		if err1 != nil || err2 != nil {
			return errRow
		}
		return visit(t, s)
	})
}

// sealer encrypts shard rows with AES-256-GCM. Each row has its own key,
// HKDF-SHA256(base, salt, share set, rank), which is used once, so the nonce is zero. A
// row is the version 1, the salt (16 bytes), the ciphertext and the tag. It opens only for
// the same node, share set, rank and path.
//
// The path matters for access: a caller's rights are checked for a path, and every node
// knows all share sets from the log. Without the path in the row, whoever may read one
// secret could ask for the shards of all others.
type sealer struct {
	base []byte // derived from the node's root key
	node dsv.NodeID
}

const saltSize = 16

func (s *sealer) aead(salt []byte, path dsv.Path, set dsv.ShareSet, rank int) (gcm cipher.AEAD, aad []byte) {
	info := make([]byte, 0, saltSize+dsv.ShareSetSize+1+len(path.NS.String())+len(path.Key.String())+2+len(s.node))
	info = append(info, salt...)
	info = set.AppendBinary(info)
	info = append(info, byte(rank))
	key := crypt.Must(hkdf.Expand(sha256.New, s.base, string(info), 32))
	defer clear(key)
	return crypt.GCM(key), append(appendPath(info[saltSize:], path), s.node...)
}

var zeroNonce [12]byte

func (s *sealer) seal(path dsv.Path, set dsv.ShareSet, rank int, shard []byte) []byte {
	row := make([]byte, 1+saltSize, 1+saltSize+len(shard)+16)
	row[0] = 1
	_, _ = rand.Read(row[1:])
	gcm, aad := s.aead(row[1:1+saltSize], path, set, rank)
	return gcm.Seal(row, zeroNonce[:], shard, aad)
}

// open fails for a row that is damaged, was moved, or belongs to another path.
func (s *sealer) open(path dsv.Path, set dsv.ShareSet, rank int, row []byte) ([]byte, error) {
	if len(row) < 1+saltSize+16 || row[0] != 1 {
		return nil, errRow
	}
	gcm, aad := s.aead(row[1:1+saltSize], path, set, rank)
	return gcm.Open(nil, zeroNonce[:], row[1+saltSize:], aad)
}
