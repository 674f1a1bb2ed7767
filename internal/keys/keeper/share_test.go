package keeper

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/shard"
)

func testSplit(t testing.TB, k int) *split {
	t.Helper()
	s := newSplit("cluster", "n1", 7, k)
	t.Cleanup(s.wipe)
	return s
}

func TestShareHasOneEncoding(t *testing.T) {
	s := testSplit(t, 3)
	for x := byte(1); x != 0; x++ {
		b := s.share(x)
		got, err := decodeShare(b)
		if err != nil || got.x != x || got.splitHeader != s.splitHeader || !s.has(got) || !bytes.Equal(got.encode(), b) {
			t.Fatalf("%d: %v", x, err)
		}
	}
	// Every flipped bit, every cut and every addition is noticed.
	b := s.share(1)
	for i := range 8 * len(b) {
		bad := bytes.Clone(b)
		bad[i/8] ^= 1 << (i % 8)
		if _, err := decodeShare(bad); !errors.Is(err, errDamaged) {
			t.Fatalf("bit %d: %v", i, err)
		}
	}
	for n := range len(b) {
		if _, err := decodeShare(b[:n]); !errors.Is(err, errDamaged) {
			t.Fatalf("%d bytes: %v", n, err)
		}
	}
	for _, tail := range [][]byte{{0}, make([]byte, 32), make([]byte, 2000)} {
		if _, err := decodeShare(append(bytes.Clone(b), tail...)); !errors.Is(err, errDamaged) {
			t.Fatal(err)
		}
	}
	long := newSplit(strings.Repeat("c", 255), dsv.NodeID(strings.Repeat("n", 64)), 1<<64-1, MaxKeepers)
	defer long.wipe()
	if got, err := decodeShare(long.share(8)); err != nil || got.splitHeader != long.splitHeader || 2*len(long.share(8)) > MaxShareSize { // a keeper holds two while the threshold changes
		t.Error("the longest share", err)
	}
}

// A keeper may hold a share of two splits, but never two of one: it would count
// twice.
func TestTwoSharesAreOfTwoSplits(t *testing.T) {
	s := testSplit(t, 2)
	next := s.resplit(s.generation+1, 3)
	defer next.wipe()
	if next.keyCheck != s.keyCheck || next.splitCheck == s.splitCheck || !bytes.Equal(next.at(0), s.at(0)) {
		t.Error("the next split is not one of the same key")
	}
	if got, err := decodeShares(append(s.share(5), next.share(5)...)); err != nil || len(got) != 2 || !s.has(got[0]) || !next.has(got[1]) {
		t.Errorf("%d shares: %v", len(got), err)
	}
	if _, err := decodeShares(append(s.share(5), s.share(6)...)); !errors.Is(err, errDamaged) {
		t.Error("two shares of one split:", err)
	}
}

// Shares with a right digest whose numbers are impossible.
func TestShareNumbersAreChecked(t *testing.T) {
	s := testSplit(t, 2)
	for name, change := range map[string]func(*share){
		"nothing": func(*share) {}, "generation 0": func(s *share) { s.generation = 0 }, "threshold 1": func(s *share) { s.threshold = 1 },
		"no cluster": func(s *share) { s.cluster = "" }, "node": func(s *share) { s.node = "N" }, "no node": func(s *share) { s.node = "" },
		"x is 0": func(s *share) { s.x = 0 }, "short y": func(s *share) { s.y = s.y[:31] },
	} {
		sh, err := decodeShare(s.share(9))
		if err != nil {
			t.Fatal(err)
		}
		change(&sh)
		if _, err := decodeShare(sh.encode()); errors.Is(err, errDamaged) != (name != "nothing") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// subsets gives every k of list.
func subsets(list []share, k int) (all [][]share) {
	if k == 0 {
		return [][]share{nil}
	}
	for i, s := range list {
		for _, some := range subsets(list[:i], k-1) {
			all = append(all, append(some, s))
		}
	}
	return all
}

// Any threshold of shares in any order makes the same split; fewer, or one
// wrong among them, make none.
func TestCombine(t *testing.T) {
	for _, q := range [][2]int{{2, 2}, {2, 3}, {3, 5}, {5, 9}} {
		k, n := q[0], q[1]
		s := testSplit(t, k)
		var all []share
		for i := range n {
			sh, err := decodeShare(s.share(byte(250 - 31*i)))
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, sh)
		}
		for _, some := range subsets(all, k) {
			got := combine(some)
			if got == nil || got.splitHeader != s.splitHeader || !bytes.Equal(got.mem.b, s.mem.b) {
				t.Fatalf("%d of %d: another split", k, n)
			}
			got.wipe()
			if combine(some[:k-1]) != nil {
				t.Fatalf("%d of %d: fewer made it", k, n)
			}
			bad := slices.Clone(some)
			bad[0].y = bytes.Clone(bad[0].y)
			bad[0].y[31] ^= 0x80
			if combine(bad) != nil {
				t.Fatalf("%d of %d: a wrong key", k, n)
			}
		}
		// A head all of them lie about.
		for i, change := range []func(*splitHeader){
			func(h *splitHeader) { h.splitCheck[31] ^= 1 }, func(h *splitHeader) { h.generation++ }, func(h *splitHeader) { h.cluster = "other" }, func(h *splitHeader) { h.node = "n2" },
			func(h *splitHeader) { h.threshold++ },
		} {
			bad := slices.Clone(all)
			for j := range bad {
				change(&bad[j].splitHeader)
			}
			if combine(bad) != nil {
				t.Errorf("%d of %d: lie %d", k, n, i)
			}
		}
	}
	if combine(nil) != nil {
		t.Error("a key of nothing")
	}
}

// Two keepers that lie together can leave the key right and every other share
// wrong. A node that believed them would give out shares that nobody can use.
func TestTwoLiarsCannotBendTheSplit(t *testing.T) {
	s := testSplit(t, 3)
	var shares []share
	for _, x := range []byte{4, 5, 6} {
		sh, err := decodeShare(s.share(x))
		if err != nil {
			t.Fatal(err)
		}
		shares = append(shares, sh)
	}
	for delta := 1; delta < 256; delta++ { // one of them keeps the first byte of the key
		for other := 1; other < 256; other++ {
			bad := slices.Clone(shares)
			bad[0].y, bad[1].y = bytes.Clone(bad[0].y), bytes.Clone(bad[1].y)
			bad[0].y[0] ^= byte(delta)
			bad[1].y[0] ^= byte(other)
			key, err := shard.CombineKey([][]byte{keyShare(4, bad[0].y), keyShare(5, bad[1].y), keyShare(6, bad[2].y)})
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(key.Reveal(), s.at(0)) {
				continue
			}
			if combine(bad) != nil {
				t.Fatal("the right key with wrong shares is taken")
			}
			return
		}
	}
	t.Fatal("no lie keeps the key")
}

func TestCheckFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "root.check")
	if _, err := ReadCheck(path); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	for _, c := range []Check{{1, [32]byte{1, 2, 3}}, {1<<64 - 1, [32]byte{31: 255}}} {
		if err := WriteCheck(path, c, nil); err != nil {
			t.Fatal(err)
		}
		got, err := ReadCheck(path)
		if err != nil || got != c {
			t.Fatal(got, err)
		}
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 {
		t.Error(st.Mode(), err)
	}
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range good {
		for _, bad := range [][]byte{good[:i], append(bytes.Clone(good[:i]), good[i+1:]...), append(append(bytes.Clone(good[:i]), good[i]^1), good[i+1:]...)} {
			if err := os.WriteFile(path, bad, 0o600); err != nil {
				t.Fatal(err)
			}
			if c, err := ReadCheck(path); err == nil || errors.Is(err, fs.ErrNotExist) || c != (Check{}) {
				t.Fatalf("%q is read as %v", bad, c)
			}
		}
	}
}

func TestRoot(t *testing.T) {
	s := testSplit(t, 2)
	r := s.root()
	if r.Check() != s.rootCheck() {
		t.Error(r.Check())
	}
	if r.Derive("a").Equal(r.Derive("b")) || bytes.Equal(r.Derive("a").Reveal(), s.at(0)) {
		t.Error("derived keys")
	}
	r.Wipe()
	r.Wipe()
	for name, r := range map[string]*Root{"wiped": r, "zero": {}} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: gave a key", name)
				}
			}()
			r.Derive("a")
		}()
	}
}

func TestMemoryIsLockedAndWiped(t *testing.T) {
	m := newBuffer(100)
	if !m.locked {
		t.Log("memory cannot be locked here")
	}
	copy(m.b, "secret")
	m.free()
	m.free()
	if m.b != nil {
		t.Error("still there")
	}
	(*buffer)(nil).free()
}

func FuzzDecodeShare(f *testing.F) {
	s := testSplit(f, 2)
	f.Add(s.share(1))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		// With the right digest, or no mutation would ever come through.
		for _, b := range [][]byte{b, redigest(b)} {
			if s, err := decodeShare(b); err == nil && !bytes.Equal(s.encode(), b) {
				t.Fatalf("%x has another encoding", b)
			}
		}
	})
}

func redigest(b []byte) []byte {
	if len(b) < sha256.Size {
		return b
	}
	sum := sha256.Sum256(b[:len(b)-sha256.Size])
	return append(bytes.Clone(b[:len(b)-sha256.Size]), sum[:]...)
}

func FuzzCheckFile(f *testing.F) {
	f.Add(Check{1, [32]byte{1}}.line())
	f.Add([]byte("dsv-root-check-1 1 00 00\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, ok := parseCheck(b); ok && !bytes.Equal(c.line(), b) {
			t.Fatalf("%q has another spelling", b)
		}
	})
}

func keyShare(x byte, y []byte) []byte { return append(append([]byte{}, y...), x) }
