package shard

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/vault/shamir"
	"github.com/klauspost/reedsolomon"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/hook"
)

// Binding is what a value is bound to by the cipher: the cluster, the secret and the share set, but not the version
// number.
type Binding struct {
	ClusterID string
	Path      dsv.Path
	Set       dsv.ShareSet
}

// validate checks b, and the quorum by which its value is split.
func (b Binding) validate(q dsv.Quorum) error {
	switch err := q.Validate(); {
	case err != nil:
		return err
	case b.ClusterID == "" || len(b.ClusterID) > 1<<16-1:
		return dsv.Invalid("cluster id", "is empty or too long")
	case b.Path.NS.IsZero() || b.Path.Key.IsZero():
		return dsv.Invalid("path", "is empty")
	case b.Set.IsZero():
		return dsv.Invalid("share set", "is empty")
	}
	return nil
}

const aadLabel = "dsv shard 1"

// aad is the additional data of the cipher, see the package comment.
func (b Binding) aad() []byte {
	ns, key := b.Path.NS.String(), b.Path.Key.String()
	out := make([]byte, 0, len(aadLabel)+6+len(b.ClusterID)+len(ns)+len(key)+dsv.ShareSetSize)
	out = append(out, aadLabel...)
	for _, s := range [...]string{b.ClusterID, ns, key} {
		out = binary.BigEndian.AppendUint16(out, uint16(len(s)))
		out = append(out, s...)
	}
	return b.Set.AppendBinary(out)
}

// Sealed is one version after it was split into shards.
type Sealed struct {
	Shards     [][]byte // n encoded shards in rank order; they share one allocation
	Digests    [][]byte // of each
	PaddedSize int      // bytes
}

// Seal makes the n shards of value under a fresh data key. The value is only
// read. It refuses a quorum that does not validate, a binding with an empty
// part and a value of more than dsv.MaxValue bytes, each with a *dsv.Error.
func Seal(q dsv.Quorum, b Binding, value dsv.Secret) (Sealed, error) {
	return SealWith(SHA256, q, b, value)
}

// SealWith is Seal with a choice of the hash, where Seal takes SHA256.
func SealWith(hash Hash, q dsv.Quorum, b Binding, value dsv.Secret) (Sealed, error) {
	return sealer{rand.Reader, shamir.Split}.seal(hash, q, b, value)
}

// sealer has the sources of randomness, which tests replace.
type sealer struct {
	random io.Reader
	split  splitFunc
}

func (s sealer) seal(hash Hash, q dsv.Quorum, b Binding, value dsv.Secret) (Sealed, error) {
	if err := b.validate(q); err != nil {
		return Sealed{}, err
	}
	if value.Len() > dsv.MaxValue {
		return Sealed{}, dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf("value is larger than %d bytes", dsv.MaxValue))
	}
	var key [keySize]byte
	defer clear(key[:])
	if _, err := io.ReadFull(s.random, key[:]); err != nil {
		return Sealed{}, fmt.Errorf("shard: data key: %w", err)
	}
	keyShares, err := splitKey(s.split, key[:], q.K, q.N)
	if err != nil {
		return Sealed{}, err
	}
	defer crypt.Wipe(keyShares)
	hook.ValueSealed(value.Reveal(), key[:], keyShares)

	padded := PaddedSize(value.Len())
	all := make([]byte, q.N*EncodedSize(padded, q.K))
	text := pad(all, value.Reveal())
	crypt.GCM(key[:]).Seal(text[:0], zeroNonce[:], text, b.aad()) // in place: no plaintext stays behind
	return encodeShards(hash, q, b.Set, keyShares, all, padded)
}

// encodeShards turns all, which has the ciphertext and then zeros, into the n encoded shards, in place.
func encodeShards(hash Hash, q dsv.Quorum, set dsv.ShareSet, keyShares [][]byte, all []byte, padded int) (Sealed, error) {
	size := EncodedSize(padded, q.K)
	out := Sealed{Shards: make([][]byte, q.N), Digests: make([][]byte, q.N), PaddedSize: padded}
	fragments := make([][]byte, q.N)
	for rank := q.N - 1; rank >= 0; rank-- { // Each fragment moves towards the end, so the last one goes first.
		b := all[rank*size : (rank+1)*size : (rank+1)*size]
		if rank < q.K {
			copy(b[headerSize:], all[rank*fragmentSize(padded, q.K):])
		}
		putHeader(b, hash, set, rank, q, padded)
		copy(b[offKeyShare:headerSize], keyShares[rank])
		out.Shards[rank], fragments[rank] = b, b[headerSize:]
	}
	if err := codeOf(q).Encode(fragments); err != nil {
		return Sealed{}, fmt.Errorf("shard: encode: %w", err)
	}
	for rank, b := range out.Shards {
		out.Digests[rank] = Digest(b)
	}
	return out, nil
}

var zeroNonce [12]byte // a data key encrypts one message

// codes caches the encoder of each (k, n), because building one inverts a matrix. It stays small, since a process uses
// only one quorum or a few.
var codes sync.Map // [2]int -> reedsolomon.Encoder

// maxCachedInversions is the largest n for which inverted matrices are cached. Above it, there are too many subsets of
// k shards.
const maxCachedInversions = 16

// codeOf returns the encoder of a quorum that was validated.
func codeOf(q dsv.Quorum) reedsolomon.Encoder {
	id := [2]int{q.K, q.N}
	if c, ok := codes.Load(id); ok {
		return c.(reedsolomon.Encoder)
	}
	c := crypt.Must(reedsolomon.New(q.K, q.N-q.K, // 2 <= k < n <= 255 is always accepted
		reedsolomon.WithMaxGoroutines(1), // fragments are small, and the node has other work for its cores
		reedsolomon.WithInversionCache(q.N <= maxCachedInversions)))
	codes.Store(id, c)
	return c
}
