// Package dsv holds the types that all other packages share. It does no I/O and imports nothing of DSV.
//
// To read and write secrets from a Go program, start with package client. Its requests are in requests.go, and its
// results in answers.go, status.go, policy.go and audit.go. The server uses the same types. Names are in names.go, ids
// and the quorum in dsv.go, and the one error type in errors.go. [Secret] holds secret bytes.
package dsv

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"
)

// Limits of values and requests. Sizes are bytes.
const (
	MaxValue        = 1 << 20 // a value, unless configured lower
	MaxBatchOps     = 256     // operations of one batch
	MaxBatchBytes   = 4 << 20 // values of one batch, in all
	MaxIdempotency  = 128     // an idempotency key
	MicrosPerSecond = 1_000_000
)

// NodeID is the name of a member or keeper: 1 to 64 of [a-z0-9-].
type NodeID string

// ParseNodeID returns the node id s names, or a KindInvalid error that names
// the field "node".
func ParseNodeID(s string) (NodeID, error) {
	if len(s) == 0 || len(s) > 64 {
		return "", Invalid("node", "is not 1 to 64 characters long")
	}
	if strings.ContainsFunc(s, func(c rune) bool { return !('a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-') }) {
		return "", Invalid("node", "has a character outside [a-z0-9-]")
	}
	return NodeID(s), nil
}

// StoreID identifies a node's store. It is created with the store's directory, and replaced after any loss of data. It
// is the Ed25519 public key with which the store signs. The zero value is no store.
type StoreID [32]byte

// Incarnation identifies one run of a process.
type Incarnation [16]byte

func (s StoreID) String() string     { return hex.EncodeToString(s[:]) }
func (i Incarnation) String() string { return hex.EncodeToString(i[:]) }

// NewIncarnation returns a fresh random id.
func NewIncarnation() (i Incarnation) { _, _ = rand.Read(i[:]); return i }

// Partition is a partition of the log.
type Partition uint16

// LogPlaces is how many offsets each log has. A rebuilt log begins at the next multiple of LogPlaces, so its offsets
// are higher than those of all earlier logs.
const LogPlaces = 1 << 40

// Position is an offset in one partition of the log. Offset -1 is before the first log record.
type Position struct {
	Partition Partition
	Offset    int64
}

// String is the form of the DSV-Position header: "partition:offset".
func (p Position) String() string {
	return strconv.Itoa(int(p.Partition)) + ":" + strconv.FormatInt(p.Offset, 10)
}

// ParsePosition reads the form that String writes.
func ParsePosition(s string) (Position, error) {
	a, b, ok := strings.Cut(s, ":")
	part, err1 := strconv.ParseUint(a, 10, 16)
	off, err2 := strconv.ParseInt(b, 10, 64)
	if !ok || err1 != nil || err2 != nil || off < -1 {
		return Position{}, Invalid("position", "is not PARTITION:OFFSET")
	}
	return Position{Partition(part), off}, nil
}

// TxID identifies a transaction by its partition, the time at which it began (T0, in microseconds of the log's clock
// E), and 128 bits that nobody else can choose (see [TxIDOf]).
type TxID struct {
	Partition Partition
	T0        int64
	Nonce     [16]byte
}

// TxIDSize is the length of a binary TxID in bytes.
const TxIDSize = 26

// TxIDOf returns the id of a transaction that a gateway carries out. The nonce is 2 bytes of the SHA-256 of the
// gateway's name and 14 bytes of the SHA-256 of preimage. The gateway draws 32 random bytes as preimage and reveals
// them in COMMIT. So nobody else can commit the transaction first, or prepare another transaction under its id.
func TxIDOf(p Partition, t0 int64, gateway NodeID, preimage []byte) TxID {
	t := TxID{Partition: p, T0: t0}
	name, sum := sha256.Sum256([]byte(gateway)), sha256.Sum256(preimage)
	copy(t.Nonce[copy(t.Nonce[:], name[:2]):], sum[:])
	return t
}

// Of reports whether t can be the id of a transaction of that gateway.
func (t TxID) Of(gateway NodeID) bool {
	name := sha256.Sum256([]byte(gateway))
	return t.Nonce[0] == name[0] && t.Nonce[1] == name[1]
}

// AppendBinary appends the 26 byte form: partition, T0, nonce, big endian.
func (t TxID) AppendBinary(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(t.Partition))
	b = binary.BigEndian.AppendUint64(b, uint64(t.T0))
	return append(b, t.Nonce[:]...)
}

// Bytes is AppendBinary(nil).
func (t TxID) Bytes() []byte { return t.AppendBinary(make([]byte, 0, TxIDSize)) }

// TxIDFromBytes reads the binary form.
func TxIDFromBytes(b []byte) (TxID, error) {
	if len(b) != TxIDSize {
		return TxID{}, Invalid("txid", "is not 26 bytes long")
	}
	return TxID{Partition: Partition(binary.BigEndian.Uint16(b)), T0: int64(binary.BigEndian.Uint64(b[2:])), Nonce: [16]byte(b[10:])}, nil
}

// String is the operation id users see: unpadded base64url of the binary form.
func (t TxID) String() string { return base64.RawURLEncoding.EncodeToString(t.Bytes()) }

// ParseTxID reads the form that String writes.
func ParseTxID(s string) (TxID, error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil || len(b) != TxIDSize {
		return TxID{}, Invalid("operation", "is not an operation id")
	}
	return TxIDFromBytes(b)
}

// IsZero reports whether t is the zero value.
func (t TxID) IsZero() bool { return t == TxID{} }

// ShareSet identifies the n shards of one value by the transaction and the operation that wrote them. Shards of two
// share sets are never combined.
type ShareSet struct {
	Tx TxID
	Op uint16
}

// ShareSetSize is the length of a binary ShareSet in bytes.
const ShareSetSize = TxIDSize + 2

// AppendBinary appends the 28 byte form.
func (s ShareSet) AppendBinary(b []byte) []byte {
	return binary.BigEndian.AppendUint16(s.Tx.AppendBinary(b), s.Op)
}

// Bytes is AppendBinary(nil).
func (s ShareSet) Bytes() []byte { return s.AppendBinary(make([]byte, 0, ShareSetSize)) }

// ShareSetFromBytes reads the binary form.
func ShareSetFromBytes(b []byte) (ShareSet, error) {
	if len(b) != ShareSetSize {
		return ShareSet{}, Invalid("share set", "is not 28 bytes long")
	}
	tx, err := TxIDFromBytes(b[:TxIDSize])
	return ShareSet{tx, binary.BigEndian.Uint16(b[TxIDSize:])}, err
}

func (s ShareSet) String() string { return s.Tx.String() + "/" + strconv.Itoa(int(s.Op)) }

// IsZero reports whether s is the zero value.
func (s ShareSet) IsZero() bool { return s == ShareSet{} }

// Quorum has the parameters of a cluster's shards: the threshold K, the number of shards N, and the write quorum W. The
// zero value is invalid on purpose.
type Quorum struct {
	N int `json:"n" yaml:"n"` // Shards per version, one each at the n holders of a namespace. At most the number of members.
	K int `json:"k" yaml:"k"` // Threshold: k shards rebuild a value, fewer tell nothing. At least 2.
	W int `json:"w" yaml:"w"` // Write quorum: durable shards before a write counts. k < w <= n and k + w > n.
}

// Validate refuses K < 2, W <= K, W > N, N > 255 and K+W <= N.
func (q Quorum) Validate() error {
	switch {
	case q.K < 2:
		return Invalid("quorum.k", "must be at least 2")
	case q.W <= q.K:
		return Invalid("quorum.w", "must be greater than k")
	case q.W > q.N:
		return Invalid("quorum.w", "must be at most n")
	case q.N > 255:
		return Invalid("quorum.n", "must be at most 255")
	case q.K+q.W <= q.N:
		return Invalid("quorum", "must have k + w greater than n")
	}
	return nil
}

// AdminPrefix begins the text of an admin token, which signs changes and is never sent.
const AdminPrefix = "admin."

// Secret is a value, a data key or a token's secret. It masks itself in fmt, slog and encodings, compares in constant
// time and can be wiped. It owns its bytes: after passing a slice to SecretOf, do not use the slice again.
//
// The zero Secret is empty. Copies share the bytes.
type Secret struct{ b []byte }

const mask = "[secret]"

// SecretOf takes ownership of b.
func SecretOf(b []byte) Secret { return Secret{b} }

// initialBufferSize is the size of the first buffer of ReadSecret. Most secrets fit into it.
const initialBufferSize = 16 << 10

// ReadSecret reads r to its end, but at most limit bytes. The buffer grows only as bytes arrive, so the limit may be a
// length that an untrusted sender announced. Outgrown buffers are wiped, and so are the bytes read before an error.
func ReadSecret(r io.Reader, limit int) (Secret, error) {
	b := make([]byte, 0, min(limit, initialBufferSize))
	for len(b) < limit {
		if len(b) == cap(b) {
			grown := append(make([]byte, 0, min(limit, 2*cap(b))), b...)
			clear(b)
			b = grown
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			break
		}
		if err != nil {
			clear(b)
			return Secret{}, err
		}
	}
	return Secret{b}, nil
}

// Reveal returns the bytes themselves, not a copy.
func (s Secret) Reveal() []byte { return s.b }

// Len is the number of bytes.
func (s Secret) Len() int { return len(s.b) }

// Equal compares in constant time for equal lengths.
func (s Secret) Equal(o Secret) bool { return subtle.ConstantTimeCompare(s.b, o.b) == 1 }

// Wipe zeroes the bytes; all copies see it.
func (s Secret) Wipe() { clear(s.b) }

func (Secret) String() string                 { return mask }
func (Secret) GoString() string               { return mask }
func (Secret) Format(w fmt.State, _ rune)     { _, _ = io.WriteString(w, mask) }
func (Secret) LogValue() slog.Value           { return slog.StringValue(mask) }
func (Secret) MarshalText() ([]byte, error)   { return []byte(mask), nil } // also JSON and YAML
func (Secret) MarshalBinary() ([]byte, error) { return []byte(mask), nil } // also gob
