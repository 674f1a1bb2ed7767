package shard

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/dsvault/dsv"
)

func TestEachHashCombinesAndRepairs(t *testing.T) {
	q, b := quorums[1], testBinding("HASH")
	for _, hash := range hashes {
		want := randomBytes(64 << 10)
		s, err := SealWith(hash, q, b, dsv.SecretOf(want))
		if err != nil || Hash(s.Shards[0][0]) != hash {
			t.Fatalf("hash %d is not used: %v", hash, err)
		}
		choices(q, func(missing int, ranks []int) {
			value, err := Combine(q, b, s.Digests, pick(s, ranks...))
			if err != nil || !bytes.Equal(value.Reveal(), want) {
				t.Fatalf("hash %d: %v do not make the value: %v", hash, ranks, err)
			}
			h := helpersOf(t, q, missing, ranks)
			got, err := h.Repair(b.Set, s.PaddedSize, s.Digests[missing], partsOf(t, h, q, s))
			if err != nil || !bytes.Equal(got, s.Shards[missing]) {
				t.Fatalf("hash %d: %v do not make %d again: %v", hash, ranks, missing, err)
			}
		})
		for _, at := range []int{0, offKeyShare, headerSize, len(s.Shards[0]) - 1} {
			damaged := bytes.Clone(s.Shards[0])
			damaged[at] ^= byte(SHA256 ^ BLAKE3)
			if err := Check(q, damaged, b.Set, 0, s.Digests[0]); !errors.Is(err, ErrDamaged) {
				t.Errorf("hash %d: a change of byte %d gives %v", hash, at, err)
			}
		}
	}
}

// A writer must not be able to make a version that only some sets of k holders can read.
func TestShardsOfTwoHashes(t *testing.T) {
	q, b := quorums[1], testBinding("MIXED")
	s := seal(t, q, b, []byte("value"))
	s.Shards[2][0] = byte(BLAKE3)
	s.Digests[2] = Digest(s.Shards[2])
	choices(q, func(_ int, ranks []int) {
		if _, err := Combine(q, b, s.Digests, pick(s, ranks...)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%v: %v", ranks, err)
		}
	})
}

// The digest was made with the Rust implementation of BLAKE3.
func TestBLAKE3Vector(t *testing.T) {
	encoded := make([]byte, 32842)
	for i := range encoded {
		encoded[i] = byte((i + int(BLAKE3)) % 251)
	}
	if got := hex.EncodeToString(Digest(encoded)); got != "c77bc954c927a70df1c16e793e6cdf31625f78cfaf222dffcfac7512014499ef" {
		t.Error(got)
	}
}

func TestFastestHash(t *testing.T) {
	defer func(was bool) { blake3IsFaster = was }(blake3IsFaster)
	for _, c := range []struct {
		faster bool
		size   int
		want   Hash
	}{{true, 31 << 10, SHA256}, {true, 32 << 10, BLAKE3}, {false, dsv.MaxValue, SHA256}} {
		blake3IsFaster = c.faster
		if got := FastestHash(quorums[1], c.size); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
