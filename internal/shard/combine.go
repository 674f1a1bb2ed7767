package shard

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// CombineVerified rebuilds the value from k or more shards, by rank, that have passed [Verify]. digests are the n
// digests of 32 bytes from the metadata. A shard that was verified against another digest is left out, so shards of two
// share sets are never mixed.
//
// It returns ErrTooFew if fewer than k shards are good, and a *dsv.Error for a malformed quorum, binding or digests. It
// returns ErrCorrupt if k good shards do not yield the value. No holder can cause that: it means that the digests or
// the binding do not belong to these shards.
//
// The shards are only read. The caller owns the value and wipes it.
func CombineVerified(q dsv.Quorum, b Binding, digests [][]byte, shards map[int]Verified) (value dsv.Secret, err error) {
	if err := b.validate(q); err != nil {
		return dsv.Secret{}, err
	}
	if len(digests) != q.N {
		return dsv.Secret{}, dsv.Invalid("digests", fmt.Sprintf("are %d, not %d", len(digests), q.N))
	}
	if slices.ContainsFunc(digests, func(d []byte) bool { return len(d) != sha256.Size }) {
		return dsv.Secret{}, dsv.Invalid("digests", "are not of 32 bytes each")
	}
	var good []Shard
	for rank, digest := range digests {
		if v, ok := shards[rank]; ok && bytes.Equal(v.digest, digest) {
			good = append(good, v.shard)
		}
	}
	if len(good) < q.K {
		return dsv.Secret{}, fmt.Errorf("%w: %d good shards, %d needed", ErrTooFew, len(good), q.K)
	}
	good = good[:q.K] // ascending: data rows come first and need no decoding
	text, err := reconstructCiphertext(q, good, digests)
	if err == nil {
		value, err = open(b, good, text)
	}
	return value, err
}

// reconstructCiphertext reassembles the ciphertext from exactly k checked shards of one share set. It also computes the
// shards of all other ranks, and checks them against their digests. Otherwise the writer of the version could make
// different sets of k holders give different values.
func reconstructCiphertext(q dsv.Quorum, good []Shard, digests [][]byte) ([]byte, error) {
	set, padded := good[0].Set, good[0].PaddedSize
	given := make([][]byte, q.N)
	for _, s := range good {
		if s.PaddedSize != padded {
			return nil, fmt.Errorf("%w: two padded sizes", ErrCorrupt)
		}
		if s.Hash != good[0].Hash {
			return nil, fmt.Errorf("%w: two hashes", ErrCorrupt)
		}
		given[s.Rank] = s.Fragment
	}
	fragments := slices.Clone(given)
	if err := codeOf(q).Reconstruct(fragments); err != nil {
		return nil, fmt.Errorf("%w: decode: %w", ErrCorrupt, err)
	}
	other := make([]byte, EncodedSize(padded, q.K))
	defer clear(other)
	for rank, fragment := range fragments {
		if given[rank] != nil {
			continue
		}
		share := keyOfShards(good, xOfRank(rank))
		putHeader(other, good[0].Hash, set, rank, q, padded)
		copy(other[offKeyShare:], share)
		clear(share)
		copy(other[headerSize:], fragment)
		if !bytes.Equal(Digest(other), digests[rank]) {
			return nil, fmt.Errorf("%w: the shard of rank %d was made of something else", ErrCorrupt, rank)
		}
	}
	return slices.Concat(fragments[:q.K]...)[:padded+tagSize], nil
}

// open decrypts text in place, with the data key that it combines from the shards.
func open(b Binding, good []Shard, text []byte) (dsv.Secret, error) {
	key := keyOfShards(good, 0)
	gcm := crypt.GCM(key)
	clear(key)
	plain, err := gcm.Open(text[:0], zeroNonce[:], text, b.aad())
	if err != nil {
		return dsv.Secret{}, fmt.Errorf("%w: the tag of the cipher is wrong", ErrCorrupt)
	}
	value, ok := unpad(plain)
	if !ok {
		clear(plain)
		return dsv.Secret{}, fmt.Errorf("%w: padding", ErrCorrupt)
	}
	return dsv.SecretOf(value), nil
}

// keyOfShards interpolates the key shares of the shards at x. At 0, the result is the key.
func keyOfShards(good []Shard, x byte) []byte {
	xs, ys := make([]byte, len(good)), make([][]byte, len(good))
	for i, s := range good {
		xs[i], ys[i] = xOfRank(s.Rank), s.KeyShare
	}
	return crypt.Must(interpolate(xs, ys, x)) // the k shards were checked, and have distinct ranks
}
