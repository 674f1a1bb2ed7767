package shard

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
)

var quorums = []dsv.Quorum{{K: 2, N: 3, W: 3}, {K: 3, N: 5, W: 4}, {K: 4, N: 7, W: 6}}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

func seal(t testing.TB, q dsv.Quorum, b Binding, value []byte) Sealed {
	t.Helper()
	s, err := Seal(q, b, dsv.SecretOf(value))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func digestsOf(s Sealed) [][]byte {
	out := make([][]byte, len(s.Digests))
	for i := range out {
		out[i] = s.Digests[i][:]
	}
	return out
}

func pick(s Sealed, ranks ...int) map[int][]byte {
	out := make(map[int][]byte)
	for _, r := range ranks {
		out[r] = s.Shards[r]
	}
	return out
}

// subsets calls f with every subset of 0..n-1.
func subsets(n int, f func([]int)) {
	for mask := range 1 << n {
		var s []int
		for i := range n {
			if mask>>i&1 == 1 {
				s = append(s, i)
			}
		}
		f(s)
	}
}

func TestEverySubset(t *testing.T) {
	for _, q := range quorums {
		b := testBinding("SUBSETS")
		want := randomBytes(301)
		s := seal(t, q, b, bytes.Clone(want))
		subsets(q.N, func(ranks []int) {
			got, bad, err := combineAndCheck(q, b, digestsOf(s), pick(s, ranks...))
			if len(ranks) < q.K {
				if !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), fmt.Sprintf("%d good shards, %d needed", len(ranks), q.K)) {
					t.Fatalf("%v of %v: %v", ranks, q, err)
				}
				if got.Len() != 0 {
					t.Fatalf("%v of %v: a value of too few shards", ranks, q)
				}
				return
			}
			if err != nil || !bytes.Equal(got.Reveal(), want) {
				t.Fatalf("%v of %v: wrong value, %v", ranks, q, err)
			}
			if len(bad) != 0 {
				t.Fatalf("%v of %v: %v", ranks, q, bad)
			}
			if len(ranks) == q.K {
				twin, err := twinCombine(q.K, q.N, b, pick(s, ranks...))
				if err != nil || !bytes.Equal(twin, want) {
					t.Fatalf("%v of %v: the twin disagrees, %v", ranks, q, err)
				}
			}
		})
	}
}

func TestLargeQuorum(t *testing.T) {
	q := dsv.Quorum{K: 128, N: 255, W: 200}
	b := testBinding("LARGE")
	want := randomBytes(5000)
	s := seal(t, q, b, bytes.Clone(want))
	shards := make(map[int][]byte)
	for r := 1; r < q.N; r += 2 {
		shards[r] = s.Shards[r]
	}
	shards[0] = s.Shards[0]
	got, err := Combine(q, b, digestsOf(s), shards)
	if err != nil || !bytes.Equal(got.Reveal(), want) {
		t.Fatal("wrong value", err)
	}
}

func TestBadArguments(t *testing.T) {
	b := testBinding("ARGS")
	for _, q := range []dsv.Quorum{{}, {K: 1, N: 3, W: 2}, {K: 3, N: 3, W: 3}, {K: 3, N: 256, W: 255}} {
		if _, err := Seal(q, b, dsv.Secret{}); err == nil {
			t.Errorf("seal with %+v", q)
		}
		if _, err := Combine(q, b, nil, nil); err == nil {
			t.Errorf("combine with %+v", q)
		}
	}
	q := quorums[1]
	if _, err := Combine(q, b, make([][]byte, 4), nil); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("four digests: %v", err)
	}
	if _, err := Combine(q, b, make([][]byte, 5), nil); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("empty digests: %v", err)
	}
}

func TestSealLeavesItsInputAlone(t *testing.T) {
	q := quorums[1]
	b := testBinding("INPUT")
	value := dsv.SecretOf([]byte("unchanged"))
	one, err := Seal(q, b, value)
	if err != nil || string(value.Reveal()) != "unchanged" {
		t.Fatal("value changed", err)
	}
	two, err := Seal(q, b, value)
	if err != nil {
		t.Fatal(err)
	}
	before := maps.Clone(pick(one, 2, 3, 4))
	for r := range before {
		before[r] = bytes.Clone(before[r])
	}
	got, err := Combine(q, b, digestsOf(one), pick(one, 2, 3, 4))
	if err != nil {
		t.Fatal(err)
	}
	got.Wipe()
	if diff := cmp.Diff(before, pick(one, 2, 3, 4)); diff != "" {
		t.Fatal("Combine changed a shard")
	}
	for r := range one.Shards {
		if bytes.Equal(one.Shards[r][offKeyShare:], two.Shards[r][offKeyShare:]) {
			t.Fatal("two seals under one data key")
		}
		if bytes.Contains(one.Shards[r], []byte("unchanged")) {
			t.Fatal("plaintext in a shard")
		}
	}
}

func TestSealWipesTheDataKey(t *testing.T) {
	q := quorums[1]
	var key []byte
	var shares [][]byte
	s := sealer{rand.Reader, func(secret []byte, n, k int) ([][]byte, error) {
		key = secret
		var err error
		shares, err = twinSplit(stream("wipe"), anywhere)(secret, n, k)
		return shares, err
	}}
	if _, err := s.seal(SHA256, q, testBinding("WIPE"), dsv.SecretOf([]byte("v"))); err != nil {
		t.Fatal(err)
	}
	for _, b := range append(shares, key) {
		if !bytes.Equal(b, make([]byte, len(b))) {
			t.Fatal("key material is left in memory")
		}
	}
	failing := sealer{rand.Reader, func(secret []byte, _, _ int) ([][]byte, error) {
		key = secret
		return nil, errors.New("no")
	}}
	if _, err := failing.seal(SHA256, q, testBinding("WIPE"), dsv.Secret{}); err == nil || !bytes.Equal(key, make([]byte, keySize)) {
		t.Fatal("key is left after a failure", err)
	}
}

// One byte of a share, over many splits of one value, is uniform: k-1 shards
// do not depend on it. Chi-square with 255 degrees, bound at p = 1e-6.
func TestKeySharesAreUniform(t *testing.T) {
	q := quorums[0]
	b := testBinding("UNIFORM")
	var counts [256]int
	const rounds = 500
	total := 0
	for range rounds {
		p, err := Parse(seal(t, q, b, nil).Shards[0])
		if err != nil {
			t.Fatal(err)
		}
		for _, y := range p.KeyShare {
			counts[y]++
			total++
		}
	}
	want := float64(total) / 256
	chi := 0.0
	for _, c := range counts {
		chi += (float64(c) - want) * (float64(c) - want) / want
	}
	if chi > 380 {
		t.Fatalf("chi-square %f over %d bytes", chi, total)
	}
}

func TestPrintsNoKeyShare(t *testing.T) {
	s := seal(t, quorums[1], testBinding("PRINT"), []byte("v"))
	p, err := Parse(s.Shards[0])
	if err != nil {
		t.Fatal(err)
	}
	share := fmt.Sprint(p.KeyShare)
	for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
		if out := fmt.Sprintf(verb, p); strings.Contains(out, strings.Trim(share, "[]")) || !strings.Contains(out, "shard 0 of 5") {
			t.Fatalf("%s prints %q", verb, out)
		}
	}
}

func TestManyAtOnce(t *testing.T) {
	var wg sync.WaitGroup
	for i := range 8 {
		q := quorums[i%len(quorums)]
		b := testBinding(fmt.Sprint("AT-ONCE-", i))
		wg.Go(func() {
			for range 50 {
				want := randomBytes(200)
				s, err := Seal(q, b, dsv.SecretOf(bytes.Clone(want)))
				if err != nil {
					t.Error(err)
					return
				}
				last := make([]int, q.K)
				for j := range last {
					last[j] = q.N - 1 - j
				}
				if got, err := Combine(q, b, digestsOf(s), pick(s, last...)); err != nil || !bytes.Equal(got.Reveal(), want) {
					t.Error("wrong value", err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// Combine is what a reader does with the shards that holders have handed out, by rank.
func Combine(q dsv.Quorum, b Binding, digests [][]byte, shards map[int][]byte) (dsv.Secret, error) {
	verified := map[int]Verified{}
	for rank, digest := range digests {
		if v, err := Verify(q, shards[rank], b.Set, rank, digest); err == nil {
			verified[rank] = v
		}
	}
	return CombineVerified(q, b, digests, verified)
}
