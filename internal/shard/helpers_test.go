package shard

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
)

func storeAt(rank int) (s dsv.StoreID) {
	copy(s[:], fmt.Sprint("store ", rank))
	return s
}

func helpersOf(t *testing.T, q dsv.Quorum, missing int, ranks []int) *Helpers {
	t.Helper()
	stores := map[int]dsv.StoreID{}
	for _, r := range ranks {
		stores[r] = storeAt(r)
	}
	h, err := NewHelpers(q, missing, stores)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// secretsOf are what one holder shares with each other one.
func secretsOf(rank, n int) map[int][]byte {
	out := map[int][]byte{}
	for other := range n {
		sum := sha256.Sum256([]byte{byte(min(rank, other)), byte(max(rank, other))})
		out[other] = sum[:]
	}
	return out
}

// choices calls f with every lost rank and every k others.
func choices(q dsv.Quorum, f func(missing int, ranks []int)) {
	subsets(q.N, func(ranks []int) {
		if len(ranks) != q.K {
			return
		}
		for missing := range q.N {
			if !slices.Contains(ranks, missing) {
				f(missing, ranks)
			}
		}
	})
}

func partsOf(t *testing.T, h *Helpers, q dsv.Quorum, s Sealed) map[int][]byte {
	t.Helper()
	parts := map[int][]byte{}
	for _, r := range h.ranks {
		own, err := Parse(s.Shards[r])
		if err != nil {
			t.Fatal(err)
		}
		if parts[r], err = h.Part(own, secretsOf(r, q.N)); err != nil {
			t.Fatal(err)
		}
	}
	return parts
}

// Whoever helps, the lost shard is the very same; and one wrong part is noticed.
func TestRepair(t *testing.T) {
	for _, q := range append(quorums, dsv.Quorum{K: 2, N: 4, W: 3}, dsv.Quorum{K: 5, N: 6, W: 6}) {
		b := testBinding("REMAKE")
		s := seal(t, q, b, randomBytes(301))
		choices(q, func(missing int, ranks []int) {
			h := helpersOf(t, q, missing, ranks)
			parts := partsOf(t, h, q, s)
			got, err := h.Repair(b.Set, s.PaddedSize, s.Digests[missing][:], parts)
			if err != nil || !bytes.Equal(got, s.Shards[missing]) {
				t.Fatalf("%v: %v do not make %d again: %v", q, ranks, missing, err)
			}
			for _, at := range []int{0, keySize} {
				parts[ranks[0]][at] ^= 1
				if _, err := h.Repair(b.Set, s.PaddedSize, s.Digests[missing][:], parts); !errors.Is(err, ErrDamaged) {
					t.Fatalf("%v: a wrong part of %d: %v", q, ranks[0], err)
				}
				parts[ranks[0]][at] ^= 1
			}
		})
	}
}

// k-1 holders who ask for all their shards, with every choice of helpers, and
// put together what they hear and know, learn no more of the key than their own
// shares say. What they know are equations: the unknowns are the polynomial and
// each mask whose secret two others share. They ask with their own mask keys, and again while
// their stores have those of any other holder.
func TestRepairRevealsNothingElse(t *testing.T) {
	for _, q := range append(quorums[:2:2], dsv.Quorum{K: 2, N: 4, W: 3}, dsv.Quorum{K: 3, N: 4, W: 4}, dsv.Quorum{K: 4, N: 6, W: 5}) {
		set := testBinding("COALITION").Set
		subsets(q.N, func(coalition []int) {
			if len(coalition) != q.K-1 {
				return
			}
			var known []equation
			for _, r := range coalition {
				known = append(known, equation{share: powers(xOfRank(r), q.K)})
			}
			choices(q, func(missing int, ranks []int) {
				if !slices.Contains(coalition, missing) {
					return
				}
				h := helpersOf(t, q, missing, ranks)
				for i, r := range ranks {
					e := equation{share: powers(xOfRank(r), q.K), masks: map[string]byte{}}
					for j := range e.share {
						e.share[j] = product(e.share[j], h.coefficients[i])
					}
					for _, other := range ranks {
						if other != r && !slices.Contains(coalition, r) && !slices.Contains(coalition, other) {
							e.masks[string(h.mask(secretsOf(r, q.N)[other], set, r, other))] ^= 1
						}
					}
					known = append(known, e)
					for copied := range q.N {
						if slices.Contains(coalition, r) || slices.Contains(coalition, copied) {
							continue
						}
						again := equation{share: slices.Clone(e.share), masks: maps.Clone(e.masks)}
						for _, other := range ranks {
							if slices.Contains(coalition, other) {
								again.masks[string(h.mask(secretsOf(r, q.N)[copied], set, r, other))] ^= 1
							}
						}
						maps.DeleteFunc(again.masks, func(_ string, c byte) bool { return c == 0 })
						known = append(known, again)
					}
				}
			})
			if rank := aboutTheKey(known); rank != q.K-1 {
				t.Fatalf("%v: %v learn %d shares of the key", q, coalition, rank)
			}
		})
	}
}

// equation says that a sum is known: of the polynomial's coefficients and of
// masks, each times a factor.
type equation struct {
	share []byte
	masks map[string]byte
}

func powers(x byte, k int) []byte {
	out := make([]byte, k)
	for i := range out {
		out[i] = shamirField.pow(x, i)
	}
	return out
}

// add adds c times another equation.
func (e equation) add(other equation, c byte) {
	addTimes(e.share, other.share, c)
	for m, v := range other.masks {
		if e.masks[m] ^= product(v, c); e.masks[m] == 0 {
			delete(e.masks, m)
		}
	}
}

// aboutTheKey eliminates the masks, and returns how many independent equations
// are left that have none.
func aboutTheKey(known []equation) int {
	var free []equation
	for i, e := range known {
		at, c := "", byte(0)
		for at, c = range e.masks {
			break
		}
		if c == 0 {
			free = append(free, e)
			continue
		}
		for _, later := range known[i+1:] {
			if v := later.masks[at]; v != 0 {
				later.add(e, product(v, shamirField.inv(c)))
			}
		}
	}
	rank := 0
	for i, e := range free {
		at := slices.IndexFunc(e.share, func(c byte) bool { return c != 0 })
		if at < 0 {
			continue
		}
		rank++
		for _, later := range free[i+1:] {
			later.add(e, product(later.share[at], shamirField.inv(e.share[at])))
		}
	}
	return rank
}

func TestHelpersRefuse(t *testing.T) {
	q := quorums[1]
	for name, c := range map[string]struct {
		missing int
		ranks   []int
	}{
		"too few": {0, []int{1, 2}}, "too many": {0, []int{1, 2, 3, 4}}, "the owner": {0, []int{0, 1, 2}},
		"no rank": {0, []int{1, 2, 5}}, "below": {0, []int{-1, 2, 3}}, "no owner": {5, []int{1, 2, 3}}, "none": {0, nil},
	} {
		stores := map[int]dsv.StoreID{}
		for _, r := range c.ranks {
			stores[r] = storeAt(r)
		}
		if _, err := NewHelpers(q, c.missing, stores); err == nil {
			t.Error(name)
		}
	}
	s := seal(t, q, testBinding("REFUSE"), []byte("v"))
	h := helpersOf(t, q, 0, []int{1, 2, 3})
	own, _ := Parse(s.Shards[4])
	if _, err := h.Part(own, secretsOf(4, 5)); err == nil {
		t.Error("a part of who is not asked")
	}
	own, _ = Parse(s.Shards[1])
	if _, err := h.Part(own, map[int][]byte{2: secretsOf(1, 5)[2]}); err == nil {
		t.Error("a part without a mask")
	}
}

func BenchmarkPart(b *testing.B) {
	q := quorums[1]
	s := seal(b, q, testBinding("BENCH"), randomBytes(32))
	stores := map[int]dsv.StoreID{1: {}, 2: {}, 3: {}}
	h, _ := NewHelpers(q, 0, stores)
	own, _ := Parse(s.Shards[1])
	secrets := secretsOf(1, 5)
	for b.Loop() {
		if _, err := h.Part(own, secrets); err != nil {
			b.Fatal(err)
		}
	}
}
