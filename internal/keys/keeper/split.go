package keeper

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/shard"
)

// split is a root key with enough shares to compute any other share. Its locked memory holds the key, and then the
// shares at 1, 2 and so on up to the threshold, in the format of package shard.
type split struct {
	splitHeader
	mem *buffer
}

// newSplit generates a root key and splits it.
func newSplit(cluster string, node dsv.NodeID, generation uint64, threshold int) *split {
	key := identity.NewKey()
	defer key.Wipe()
	return splitKey(key.Reveal(), splitHeader{generation: generation, threshold: threshold, cluster: cluster, node: node})
}

// resplit makes a new split of the same key, with a later generation.
func (s *split) resplit(generation uint64, threshold int) *split {
	return splitKey(s.at(0), splitHeader{generation: generation, threshold: threshold, cluster: s.cluster, node: s.node})
}

// splitKey splits key, and adds the checks to h. Its threshold was checked by NewClient or Reshare.
func splitKey(key []byte, h splitHeader) *split {
	parts := crypt.Must(shard.SplitKey(dsv.SecretOf(key), h.threshold, h.threshold))
	defer crypt.Wipe(parts)
	s := splitOf(h, parts)
	s.keyCheck, s.splitCheck = s.checkValues()
	return s
}

// combine rebuilds the root key from shares with the same header, by trying every subset of threshold size. Only the
// check values prove that a key is right. It returns nil if no subset matches them.
func combine(shares []share) *split {
	for subset := range uint(1) << len(shares) { // a bit for each share
		if subset == 0 || bits.OnesCount(subset) != shares[0].threshold {
			continue
		}
		var parts [][]byte
		for i, sh := range shares {
			if subset&(1<<i) != 0 {
				parts = append(parts, slices.Concat(sh.y, []byte{sh.x})) // the form of package shard
			}
		}
		s := splitOf(shares[0].splitHeader, parts)
		crypt.Wipe(parts)
		if s == nil {
			continue
		}
		if key, check := s.checkValues(); key == s.keyCheck && check == s.splitCheck {
			return s
		}
		s.wipe()
	}
	return nil
}

// splitOf computes the key and the first shares from a threshold of shares. It returns nil if two of them have the same x.
func splitOf(h splitHeader, parts [][]byte) *split {
	key, err := shard.CombineKey(parts)
	if err != nil {
		return nil
	}
	defer key.Wipe()
	s := &split{splitHeader: h, mem: newBuffer((1 + h.threshold) * shard.KeyShareSize)}
	copy(s.at(0), key.Reveal())
	for x := 1; x <= h.threshold; x++ {
		part := crypt.Must(shard.KeyShareAt(parts, byte(x)))
		copy(s.mem.b[x*shard.KeyShareSize:], part)
		clear(part)
	}
	return s
}

// at returns the key if x is 0, and otherwise the value of the share at x. x must not exceed the threshold.
func (s *split) at(x int) []byte { return s.mem.b[x*shard.KeyShareSize:][:keySize] }

// checkValues returns the MACs that identify the key and this split of it: see the package comment.
func (s *split) checkValues() (key, check [32]byte) {
	names := append(append([]byte{byte(len(s.cluster))}, s.cluster...), byte(len(s.node)))
	names = append(names, s.node...)
	mac := hmac.New(sha256.New, s.at(0))
	_, _ = mac.Write([]byte("dsv root key 1"))
	_, _ = mac.Write(names)
	mac.Sum(key[:0])
	mac.Reset()
	_, _ = mac.Write(binary.BigEndian.AppendUint64([]byte("dsv root key split 1"), s.generation))
	_, _ = mac.Write(names)
	for x := 1; x < s.threshold; x++ {
		_, _ = mac.Write(s.at(x))
	}
	mac.Sum(check[:0])
	return key, check
}

// share returns the encoded share at x, which is the same each time. The caller wipes it.
func (s *split) share(x byte) []byte {
	parts := slices.Collect(slices.Chunk(s.mem.b, shard.KeyShareSize))
	y := crypt.Must(shard.KeyShareAt(parts[1:], x)) // x is never 0
	defer clear(y)
	return share{s.splitHeader, x, y[:keySize]}.encode()
}

// has reports whether sh is a share of this split.
func (s *split) has(sh share) bool {
	want, got := s.share(sh.x), sh.encode()
	defer clear(want)
	defer clear(got)
	return subtle.ConstantTimeCompare(want, got) == 1
}

// root copies the key into a Root of its own.
func (s *split) root() *Root {
	r := &Root{key: newBuffer(keySize), check: s.rootCheck()}
	copy(r.key.b, s.at(0))
	return r
}

func (s *split) rootCheck() Check { return Check{s.generation, s.keyCheck} }

func (s *split) wipe() {
	if s != nil {
		s.mem.free()
	}
}
