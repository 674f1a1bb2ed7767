package shard

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
)

// Combine rebuilds the value from k or more shards. shards maps a holder's rank
// to what it handed out; a rank that is not there, or has no bytes, is absent
// and not reported. digests are those of the metadata, n of 32 bytes.
//
// Every shard given is checked against its digest, and left out if it is not
// right; shards of two share sets never meet. bad says why, by rank, also beside
// an error.
//
// Errors: ErrTooFew if fewer than k are good; ErrCorrupt if k
// good ones do not make the value, which no holder can cause: then the digests
// or the binding are not those of these shards. A *dsv.Error for a quorum,
// binding or digests that are not well-formed.
//
// The shards are only read. The caller owns the value and wipes it.
func Combine(q dsv.Quorum, b Binding, digests [][]byte, shards map[int][]byte) (value dsv.Secret, bad map[int]error, err error) {
	if err := q.Validate(); err != nil {
		return dsv.Secret{}, nil, err
	}
	if err := b.validate(); err != nil {
		return dsv.Secret{}, nil, err
	}
	if len(digests) != q.N {
		return dsv.Secret{}, nil, dsv.Invalid("digests", fmt.Sprintf("are %d, not %d", len(digests), q.N))
	}
	for _, d := range digests {
		if len(d) != sha256.Size {
			return dsv.Secret{}, nil, dsv.Invalid("digests", "are not of 32 bytes each")
		}
	}
	good, bad := sift(q, b.Set, digests, shards)
	if len(good) < q.K {
		return dsv.Secret{}, bad, fmt.Errorf("%w: %d good shards, %d needed", ErrTooFew, len(good), q.K)
	}
	good = good[:q.K] // ascending: data rows come first and need no decoding
	if value, err = open(q, b, good); err != nil {
		return value, bad, err
	}
	if err = agree(q, good, digests); err != nil {
		value.Wipe()
		return dsv.Secret{}, bad, err
	}
	return value, bad, nil
}

// agree computes the shards of all other ranks from k shards, and checks them against their digests.
// Otherwise the writer of the version could make different sets of k holders give different values.
func agree(q dsv.Quorum, good []Shard, digests [][]byte) error {
	rows, want := make([][]byte, q.N), make([]bool, q.N)
	for _, s := range good {
		rows[s.Rank] = s.Fragment
	}
	others := make([][]byte, q.N)
	defer wipeAll(others)
	for rank := range q.N {
		if rows[rank] != nil {
			continue
		}
		out := make([]byte, headerSize+len(good[0].Fragment))
		putHeader(out, good[0].Set, rank, q, good[0].padded)
		share, err := keyOfShards(good, placeOf(rank))
		if err != nil {
			return err
		}
		copy(out[offKeyShare:], share)
		clear(share)
		others[rank], rows[rank], want[rank] = out, out[headerSize:headerSize], true // an empty row with room is decoded into
	}
	if err := codeOf(q).ReconstructSome(rows, want); err != nil {
		return fmt.Errorf("%w: decode: %w", ErrCorrupt, err)
	}
	for rank, out := range others {
		if out == nil {
			continue
		}
		if sum := Digest(out); !bytes.Equal(sum[:], digests[rank]) {
			return fmt.Errorf("%w: the shard of rank %d was made of something else", ErrCorrupt, rank)
		}
	}
	return nil
}

// sift returns the good shards by ascending rank, and what is wrong with the
// others.
func sift(q dsv.Quorum, set dsv.ShareSet, digests [][]byte, shards map[int][]byte) ([]Shard, map[int]error) {
	good, bad := make([]Shard, 0, len(shards)), map[int]error{}
	for _, rank := range slices.Sorted(maps.Keys(shards)) {
		if len(shards[rank]) == 0 {
			continue
		}
		if rank < 0 || rank >= q.N {
			bad[rank] = fmt.Errorf("%w: there is no rank %d", ErrForeign, rank)
			continue
		}
		s, err := check(q, shards[rank], set, rank, digests[rank])
		if err != nil {
			bad[rank] = err
			continue
		}
		good = append(good, s)
	}
	return good, bad
}

// open rebuilds the value from exactly k checked shards of one share set.
func open(q dsv.Quorum, b Binding, good []Shard) (dsv.Secret, error) {
	text, err := gather(q, good)
	if err != nil {
		return dsv.Secret{}, err
	}
	key, err := keyOfShards(good, 0)
	if err != nil {
		return dsv.Secret{}, fmt.Errorf("%w: key shares: %w", ErrCorrupt, err)
	}
	gcm := newGCM(key)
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

// keyOfShards returns the key share at x that goes with those of the shards. At 0 that is the key.
func keyOfShards(good []Shard, x byte) ([]byte, error) {
	xs, ys := make([]byte, len(good)), make([][]byte, len(good))
	for i, s := range good {
		xs[i], ys[i] = placeOf(s.Rank), s.KeyShare
	}
	return valueAt(xs, ys, x)
}

// gather puts the ciphertext together.
func gather(q dsv.Quorum, good []Shard) ([]byte, error) {
	padded := good[0].padded
	size := fragmentSize(padded, q.K)
	text := make([]byte, q.K*size)
	rows := make([][]byte, q.N) // a row that is empty but has room is decoded into
	for rank := range q.K {
		rows[rank] = text[rank*size : rank*size : (rank+1)*size]
	}
	decode := false
	for _, s := range good {
		if s.padded != padded {
			return nil, fmt.Errorf("%w: two padded sizes", ErrCorrupt)
		}
		if s.Rank < q.K {
			rows[s.Rank] = append(rows[s.Rank], s.Fragment...)
			continue
		}
		rows[s.Rank], decode = s.Fragment, true
	}
	if decode {
		if err := codeOf(q).ReconstructData(rows); err != nil {
			return nil, fmt.Errorf("%w: decode: %w", ErrCorrupt, err)
		}
	}
	return text[:padded+tagSize], nil
}
