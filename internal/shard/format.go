package shard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

const (
	keySize = 32

	offSet      = 1
	offRank     = offSet + dsv.ShareSetSize
	offK        = offRank + 1
	offN        = offK + 1
	offPadded   = offN + 1
	offKeyShare = offPadded + 4
	headerSize  = offKeyShare + keySize
)

// EncodedSize is the size in bytes of each shard of a value that is padded to
// paddedSize, split with threshold k.
func EncodedSize(paddedSize, k int) int { return headerSize + fragmentSize(paddedSize, k) }

// fragmentSize is the size of each of the k fragments of a ciphertext.
func fragmentSize(padded, k int) int { return (padded + tagSize + k - 1) / k }

// Shard is one decoded shard. It shares the memory that it was parsed from. Its fields are only what the bytes claim,
// until Check has verified them.
type Shard struct {
	Hash       Hash
	Set        dsv.ShareSet
	Rank       int // of its holder, 0 to n-1
	k, n       int
	PaddedSize int    // bytes of the value with its padding
	KeyShare   []byte // 32 bytes: secret
	Fragment   []byte // of the ciphertext
}

// xOfRank returns the x coordinate of a holder's key share. It follows from the rank, so nobody can request the share
// at 0, which is the key.
func xOfRank(rank int) byte { return byte(rank + 1) }

// Format prints everything but the key share and the fragment.
func (s Shard) Format(w fmt.State, _ rune) {
	_, _ = fmt.Fprintf(w, "shard %d of %d (%d needed) of %s, padded size %d", s.Rank, s.n, s.k, s.Set, s.PaddedSize)
}

// putHeader writes everything before the key share.
func putHeader(b []byte, hash Hash, set dsv.ShareSet, rank int, q dsv.Quorum, padded int) {
	b[0] = byte(hash)
	set.AppendBinary(b[offSet:offSet])
	b[offRank], b[offK], b[offN] = byte(rank), byte(q.K), byte(q.N)
	binary.BigEndian.PutUint32(b[offPadded:], uint32(padded))
}

// Parse decodes one shard; it never panics and accepts exactly what Seal can have
// made. The Shard shares the memory of encoded. Its errors wrap ErrDamaged, or
// ErrMissing for no bytes.
func Parse(encoded []byte) (Shard, error) {
	switch {
	case len(encoded) == 0:
		return Shard{}, ErrMissing
	case len(encoded) < headerSize || !slices.Contains(hashes, Hash(encoded[0])):
		return Shard{}, fmt.Errorf("%w: it has no header of a known format", ErrDamaged)
	}
	set, err := dsv.ShareSetFromBytes(encoded[offSet:offRank])
	if err != nil || set.IsZero() {
		return Shard{}, fmt.Errorf("%w: it names no share set", ErrDamaged)
	}
	s := Shard{
		Set: set, Rank: int(encoded[offRank]), k: int(encoded[offK]), n: int(encoded[offN]),
		Hash:     Hash(encoded[0]),
		KeyShare: encoded[offKeyShare:headerSize:headerSize],
		Fragment: encoded[headerSize:len(encoded):len(encoded)],
	}
	padded := binary.BigEndian.Uint32(encoded[offPadded:])
	switch {
	case s.k < 2 || s.k >= s.n || s.Rank >= s.n:
		return Shard{}, fmt.Errorf("%w: its k, n or rank is out of range", ErrDamaged)
	case padded > uint32(maxPadded) || bucket(int(padded)) != int(padded) || len(s.Fragment) != fragmentSize(int(padded), s.k):
		return Shard{}, fmt.Errorf("%w: its size is none that Seal makes", ErrDamaged)
	}
	s.PaddedSize = int(padded)
	return s, nil
}

// Check returns nil if encoded is the shard with the given share set, rank, quorum and digest. It returns ErrForeign
// for a shard that parses but claims another set, rank or quorum, and ErrDamaged for one that does not parse or has
// another digest.
func Check(q dsv.Quorum, encoded []byte, set dsv.ShareSet, rank int, digest []byte) error {
	_, err := Verify(q, encoded, set, rank, digest)
	return err
}

// Verified is a shard that matches a digest. It shares the memory that it was parsed from.
type Verified struct {
	shard  Shard
	digest []byte
}

// Format prints what Shard.Format does.
func (v Verified) Format(w fmt.State, verb rune) { v.shard.Format(w, verb) }

// Wipe overwrites the key share and the fragment.
func (v Verified) Wipe() {
	clear(v.shard.KeyShare)
	clear(v.shard.Fragment)
}

// Verify is Check for a shard that is to be combined.
func Verify(q dsv.Quorum, encoded []byte, set dsv.ShareSet, rank int, digest []byte) (Verified, error) {
	s, err := Parse(encoded)
	if err != nil {
		return Verified{}, err
	}
	if s.Set != set || s.Rank != rank {
		return Verified{}, fmt.Errorf("%w: it is that of rank %d of %s", ErrForeign, s.Rank, s.Set)
	}
	if s.k != q.K || s.n != q.N {
		return Verified{}, fmt.Errorf("%w: it is of a split %d of %d", ErrForeign, s.k, s.n)
	}
	if !bytes.Equal(Digest(encoded), digest) {
		return Verified{}, fmt.Errorf("%w: its digest is not that of the metadata", ErrDamaged)
	}
	return Verified{shard: s, digest: digest}, nil
}

// These are the errors of this package, for errors.Is. No error of this package contains a byte of a shard or a value.
var (
	// ErrDamaged means that the bytes are not those that Seal made.
	ErrDamaged = errors.New("shard: damaged")
	// ErrForeign means that a shard belongs to another share set, rank or quorum.
	ErrForeign = errors.New("shard: of another place")
	// ErrMissing means that there are no bytes.
	ErrMissing = errors.New("shard: missing")
	// ErrTooFew means that there are fewer than k good shards.
	ErrTooFew = errors.New("shard: too few")
	// ErrCorrupt means that k shards with the right digests do not yield the value, so the metadata or the binding does
	// not belong to these shards.
	ErrCorrupt = errors.New("shard: the shards do not belong to this metadata")
)
