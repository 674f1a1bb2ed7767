package keeper

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"iter"
	"math/bits"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/shard"
)

// split is a root key and all that it takes to make each of its shares, in
// locked memory: the key, then the shares at 1, 2 and so on up to the
// threshold.
type split struct {
	head
	mem *buffer
}

// newSplit draws a root key and splits it.
func newSplit(cluster string, node dsv.NodeID, generation uint64, threshold int) (*split, error) {
	key := identity.NewKey()
	defer key.Wipe()
	return splitKey(key.Reveal(), head{generation: generation, threshold: threshold, cluster: cluster, node: node})
}

// again splits the same key anew, as a later generation.
func (s *split) again(generation uint64, threshold int) (*split, error) {
	return splitKey(s.at(0), head{generation: generation, threshold: threshold, cluster: s.cluster, node: s.node})
}

func splitKey(key []byte, h head) (*split, error) {
	parts, err := shard.SplitKey(dsv.SecretOf(key), h.threshold, h.threshold)
	if err != nil {
		return nil, err
	}
	defer wipeAll(parts)
	s, err := splitOf(h, parts)
	if err == nil {
		s.key, s.check = s.checkValues()
	}
	return s, err
}

// combine finds the root key of shares that have one head and different x,
// trying every subset of a threshold; nil if there is none. Only the check
// value says that a key is right.
func combine(shares []share) *split {
	if len(shares) == 0 {
		return nil
	}
	for subset := range subsets(shares, shares[0].threshold) {
		parts := make([][]byte, len(subset))
		for i, sh := range subset {
			parts[i] = keyShare(sh.x, sh.y)
		}
		s, err := splitOf(subset[0].head, parts)
		wipeAll(parts)
		if err != nil {
			continue
		}
		if key, check := s.checkValues(); key == s.key && check == s.check {
			return s
		}
		s.wipe()
	}
	return nil
}

// splitOf works out the key and the first shares from a threshold of shares.
func splitOf(h head, parts [][]byte) (*split, error) {
	key, err := shard.CombineKey(parts)
	if err != nil {
		return nil, err
	}
	defer key.Wipe()
	s := &split{head: h, mem: newBuffer((1 + h.threshold) * keySize)}
	copy(s.at(0), key.Reveal())
	for x := 1; x <= h.threshold; x++ {
		b, err := shard.KeyShareAt(parts, byte(x))
		if err != nil {
			s.wipe()
			return nil, err
		}
		copy(s.at(x), b)
		clear(b)
	}
	return s, nil
}

// subsets yields every k of list.
func subsets(list []share, k int) iter.Seq[[]share] {
	return func(yield func([]share) bool) {
		for mask := range uint(1) << len(list) {
			if bits.OnesCount(mask) != k {
				continue
			}
			some := make([]share, 0, k)
			for i, s := range list {
				if mask&(1<<i) != 0 {
					some = append(some, s)
				}
			}
			if !yield(some) {
				return
			}
		}
	}
}

// at is the key (0), or the value of the share at x, up to the threshold.
func (s *split) at(x int) []byte { return s.mem.b[x*keySize:][:keySize] }

// checkValues tell this key, and this split of it, from every other one: see the
// package comment.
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
	_, _ = mac.Write(s.mem.b[keySize : s.threshold*keySize])
	mac.Sum(check[:0])
	return key, check
}

// share is the encoded share at x, the same bytes each time. The caller wipes
// it.
func (s *split) share(x byte) []byte {
	parts := make([][]byte, s.threshold)
	defer wipeAll(parts)
	for i := range parts {
		parts[i] = keyShare(byte(i+1), s.at(i+1))
	}
	y, err := shard.KeyShareAt(parts, x)
	if err != nil {
		panic("keeper: " + err.Error()) // x is never 0
	}
	defer clear(y)
	return share{s.head, x, y[:keySize]}.encode()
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
	r := &Root{key: newBuffer(keySize), check: s.checkFile()}
	copy(r.key.b, s.at(0))
	return r
}

func (s *split) checkFile() Check { return Check{s.generation, s.key} }

func (s *split) wipe() {
	if s != nil {
		s.mem.free()
	}
}

// keyShare is the form of package shard: y, then x. The caller wipes it.
func keyShare(x byte, y []byte) []byte {
	return append(append(make([]byte, 0, shard.KeyShareSize), y...), x)
}

func wipeAll(list [][]byte) {
	for _, b := range list {
		clear(b)
	}
}
