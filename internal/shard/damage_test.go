package shard

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestEveryDamagedByteIsRefused(t *testing.T) {
	q := quorums[1]
	b := testBinding("DAMAGE")
	want := []byte("correct horse battery staple")
	s := seal(t, q, b, bytes.Clone(want))
	for at := range s.Shards[1] {
		for _, bit := range []byte{1, 0x80, 0xFF} {
			bad := bytes.Clone(s.Shards[1])
			bad[at] ^= bit
			err := Check(q, bad, b.Set, 1, s.Digests[1][:])
			if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrForeign) {
				t.Fatalf("byte %d: %v", at, err)
			}
			shards := pick(s, 0, 2, 4)
			shards[1] = bad
			got, wrong, err := combineAndCheck(q, b, digestsOf(s), shards)
			if err != nil || !bytes.Equal(got.Reveal(), want) {
				t.Fatalf("byte %d: %v", at, err)
			}
			if len(wrong) != 1 || wrong[1] == nil {
				t.Fatalf("byte %d: %v", at, wrong)
			}
			delete(shards, 4)
			if _, err := Combine(q, b, digestsOf(s), shards); !errors.Is(err, ErrTooFew) {
				t.Fatalf("byte %d, too few: %v", at, err)
			}
		}
	}
	for _, bad := range [][]byte{s.Shards[1][:len(s.Shards[1])-1], append(bytes.Clone(s.Shards[1]), 0), s.Shards[1][:1]} {
		if err := Check(q, bad, b.Set, 1, s.Digests[1][:]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%d bytes: %v", len(bad), err)
		}
	}
}

func TestCheckNamesWhatIsWrong(t *testing.T) {
	q := quorums[1]
	b, other := testBinding("MINE"), testBinding("OTHER")
	s, foreign := seal(t, q, b, []byte("a")), seal(t, q, other, []byte("a"))
	otherOp := b
	otherOp.Set.Op++
	sibling := seal(t, q, otherOp, []byte("a"))
	damaged := bytes.Clone(s.Shards[1])
	damaged[len(damaged)-1] ^= 1
	for name, c := range map[string]struct {
		encoded []byte
		want    error
	}{
		"good":                {s.Shards[1], nil},
		"nil":                 {nil, ErrMissing},
		"empty":               {[]byte{}, ErrMissing},
		"another secret's":    {foreign.Shards[1], ErrForeign},
		"another operation's": {sibling.Shards[1], ErrForeign},
		"another rank's":      {s.Shards[2], ErrForeign},
		"damaged":             {damaged, ErrDamaged},
		"cut":                 {s.Shards[1][:40], ErrDamaged},
		"garbage":             {bytes.Repeat([]byte{1}, 200), ErrDamaged},
	} {
		err := Check(q, c.encoded, b.Set, 1, s.Digests[1][:])
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
		for _, sentinel := range []error{ErrMissing, ErrForeign, ErrDamaged} {
			if errors.Is(err, sentinel) != (sentinel == c.want) {
				t.Errorf("%s: is %v: %v", name, sentinel, err)
			}
		}
	}
	if err := Check(q, s.Shards[1], b.Set, 1, nil); !errors.Is(err, ErrDamaged) {
		t.Errorf("no digest: %v", err)
	}
}

// Shards of two splits of one value, and of two values, never meet.
func TestSetsNeverMix(t *testing.T) {
	q := quorums[1]
	b := testBinding("MIX")
	second := b
	second.Set.Tx.Nonce[15] ^= 1
	one, two := seal(t, q, b, []byte("first")), seal(t, q, second, []byte("second"))
	for mask := range 1 << q.N {
		shards := make(map[int][]byte)
		mine := 0
		for r := range q.N {
			shards[r] = two.Shards[r]
			if mask>>r&1 == 1 {
				shards[r] = one.Shards[r]
				mine++
			}
		}
		got, bad, err := combineAndCheck(q, b, digestsOf(one), shards)
		if len(bad) != q.N-mine {
			t.Fatalf("mask %b: %v", mask, bad)
		}
		for _, err := range bad {
			if !errors.Is(err, ErrForeign) {
				t.Fatalf("mask %b: %v", mask, err)
			}
		}
		if mine < q.K {
			if !errors.Is(err, ErrTooFew) {
				t.Fatalf("mask %b: %v", mask, err)
			}
		} else if err != nil || string(got.Reveal()) != "first" {
			t.Fatalf("mask %b: %v", mask, err)
		}
	}
}

func TestForeignInCombine(t *testing.T) {
	q := quorums[1]
	b := testBinding("FOREIGN")
	s := seal(t, q, b, []byte("value"))
	shards := pick(s, 0, 1, 2)
	shards[3] = s.Shards[4]  // another rank's
	shards[9] = s.Shards[4]  // no such rank
	shards[-1] = s.Shards[4] // nor such
	shards[4] = nil          // silent: not a fault of the holder
	got, bad, err := combineAndCheck(q, b, digestsOf(s), shards)
	if err != nil || string(got.Reveal()) != "value" {
		t.Fatal(err)
	}
	for _, rank := range []int{-1, 3, 9} {
		if !errors.Is(bad[rank], ErrForeign) {
			t.Errorf("rank %d: %v", rank, bad[rank])
		}
	}
	if len(bad) != 3 {
		t.Fatal(bad)
	}
	// the right shards under a quorum that is not theirs
	wrong := dsv.Quorum{K: 2, N: 5, W: 4}
	if _, bad, err := combineAndCheck(wrong, b, digestsOf(s), pick(s, 0, 1, 2)); !errors.Is(err, ErrTooFew) || len(bad) != 3 {
		t.Fatalf("another quorum: %v", err)
	}
}

// Whatever the value is bound to must be the same at both ends.
func TestBindingIsChecked(t *testing.T) {
	q := quorums[1]
	b := testBinding("BOUND")
	s := seal(t, q, b, []byte("value"))
	cluster, key, ns := b, b, b
	cluster.ClusterID = "cluster-2"
	key.Path, _ = dsv.ParsePath("team-a/app", "BOUND2")
	ns.Path, _ = dsv.ParsePath("team-a", "BOUND")
	for _, other := range []Binding{cluster, key, ns} {
		got, bad, err := combineAndCheck(q, other, digestsOf(s), pick(s, 0, 1, 2))
		if !errors.Is(err, ErrCorrupt) || got.Len() != 0 || len(bad) != 0 {
			t.Errorf("%v: %v", other, err)
		}
	}
	other := b
	other.Set.Tx.T0++
	if _, bad, err := combineAndCheck(q, other, digestsOf(s), pick(s, 0, 1, 2)); !errors.Is(err, ErrTooFew) || len(bad) != 3 {
		t.Errorf("share set: %v", err)
	}
	for name, empty := range map[string]Binding{
		"cluster": {Path: b.Path, Set: b.Set}, "path": {ClusterID: "c", Set: b.Set}, "set": {ClusterID: "c", Path: b.Path},
		"long": {ClusterID: strings.Repeat("c", 1<<16), Path: b.Path, Set: b.Set},
	} {
		if _, err := Seal(q, empty, dsv.Secret{}); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("seal without %s: %v", name, err)
		}
		if _, err := Combine(q, empty, digestsOf(s), nil); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("combine without %s: %v", name, err)
		}
	}
}

// A digest that is right and key shares that are not: the tag must catch it.
func TestWrongKeyShareUnderARightDigest(t *testing.T) {
	q := quorums[1]
	b := testBinding("TAG")
	s := seal(t, q, b, []byte("value"))
	s.Shards[0][offKeyShare] ^= 1
	s.Digests[0] = Digest(s.Shards[0])
	if got, err := Combine(q, b, digestsOf(s), pick(s, 0, 1, 2)); !errors.Is(err, ErrCorrupt) || got.Len() != 0 {
		t.Fatal(err)
	}
}

// What Seal cannot have made is not parsed, whatever its digest.
func TestParseRefuses(t *testing.T) {
	s := seal(t, quorums[1], testBinding("PARSE"), []byte("v"))
	for name, damage := range map[string]func(b []byte) []byte{
		"format":      func(b []byte) []byte { b[0] = 3; return b },
		"no set":      func(b []byte) []byte { clear(b[offSet:offRank]); return b },
		"rank n":      func(b []byte) []byte { b[offRank] = 5; return b },
		"k 1":         func(b []byte) []byte { b[offK] = 1; return b },
		"k n":         func(b []byte) []byte { b[offK] = 5; return b },
		"n 0":         func(b []byte) []byte { b[offN] = 0; return b },
		"no bucket":   func(b []byte) []byte { b[offPadded+3]++; return b },
		"size 0":      func(b []byte) []byte { clear(b[offPadded:offKeyShare]); return b },
		"size 4 GiB":  func(b []byte) []byte { b[offPadded] = 0xFF; return b },
		"cut":         func(b []byte) []byte { return b[:len(b)-1] },
		"one more":    func(b []byte) []byte { return append(b, 0) },
		"only header": func(b []byte) []byte { return b[:headerSize] },
	} {
		if got, err := Parse(damage(bytes.Clone(s.Shards[0]))); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if _, err := Parse(nil); !errors.Is(err, ErrMissing) {
		t.Error(err)
	}
}

// Whoever writes a version makes its shards. They must not give one value to who reads the first k of
// them, and another one to who reads the last.
func TestShardsOfTwoValues(t *testing.T) {
	q := quorums[1]
	b := testBinding("TWO")
	one, two := seal(t, q, b, []byte("one")), seal(t, q, b, []byte("two"))
	for rank := q.K; rank < q.N; rank++ {
		one.Shards[rank], one.Digests[rank] = two.Shards[rank], two.Digests[rank]
	}
	shards := map[int][]byte{}
	for rank := range q.K {
		shards[rank] = one.Shards[rank]
	}
	if value, err := Combine(q, b, digestsOf(one), shards); !errors.Is(err, ErrCorrupt) {
		t.Errorf("%q, %v", value.Reveal(), err)
	}
}

// combineAndCheck is Combine, and beside it what is wrong with each shard that was given, by rank.
func combineAndCheck(q dsv.Quorum, b Binding, digests [][]byte, shards map[int][]byte) (dsv.Secret, map[int]error, error) {
	bad := map[int]error{}
	for rank, s := range shards {
		if len(s) == 0 {
			continue
		}
		if rank < 0 || rank >= q.N {
			bad[rank] = ErrForeign
		} else if err := Check(q, s, b.Set, rank, digests[rank]); err != nil {
			bad[rank] = err
		}
	}
	value, err := Combine(q, b, digests, shards)
	return value, bad, err
}
