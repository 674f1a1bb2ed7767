package shard

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
)

func TestSizes(t *testing.T) {
	q := quorums[1]
	b := testBinding("SIZES")
	for _, n := range []int{0, 1, 59, 60, 61, 92, 93, 124, 125, 4092, 4093, 65536, dsv.MaxValue - 1, dsv.MaxValue} {
		want := randomBytes(n)
		s := seal(t, q, b, bytes.Clone(want))
		if s.PaddedSize != PaddedSize(n) || s.PaddedSize != twinBucket(n+4) {
			t.Fatalf("%d bytes: padded to %d", n, s.PaddedSize)
		}
		for _, ranks := range [][]int{{0, 1, 2}, {2, 3, 4}} {
			got, err := Combine(q, b, digestsOf(s), pick(s, ranks...))
			if err != nil || !bytes.Equal(got.Reveal(), want) {
				t.Fatalf("%d bytes of %v: %v", n, ranks, err)
			}
		}
		for r, e := range s.Shards {
			p, err := Parse(e)
			if err != nil || p.Set != b.Set || p.Rank != r || p.k != q.K || p.n != q.N ||
				p.PaddedSize != s.PaddedSize || len(e) != EncodedSize(s.PaddedSize, q.K) {
				t.Fatalf("%d bytes, rank %d: %v %v", n, r, p, err)
			}
		}
	}
	if _, err := Seal(q, b, dsv.SecretOf(make([]byte, dsv.MaxValue+1))); dsv.KindOf(err) != dsv.KindTooLarge {
		t.Fatalf("a value over the limit: %v", err)
	}
}

func TestPaddedSize(t *testing.T) {
	var buckets []int
	for n := 0; n <= dsv.MaxValue; n++ {
		p := PaddedSize(n)
		if p < n+4 || p != twinBucket(n+4) {
			t.Fatalf("%d bytes are padded to %d", n, p)
		}
		if len(buckets) == 0 || buckets[len(buckets)-1] != p {
			buckets = append(buckets, p)
		}
	}
	want := []int{64, 96, 128, 192, 256, 384, 512, 768}
	if diff := cmp.Diff(want, buckets[:len(want)]); diff != "" {
		t.Fatal(diff)
	}
	if len(buckets) != 30 {
		t.Fatalf("%d buckets up to 1 MiB", len(buckets))
	}
}

// Only the bucket may be told by what others see: sizes of shards, padded size.
func TestSizeLeaksOnlyTheBucket(t *testing.T) {
	q := quorums[1]
	shape := func(n int) []int {
		s := seal(t, q, testBinding("LEAK"), make([]byte, n))
		out := []int{s.PaddedSize}
		for _, e := range s.Shards {
			out = append(out, len(e))
		}
		return out
	}
	for _, same := range [][]int{{0, 1, 30, 60}, {61, 92}, {253, 300, 380}} {
		want := shape(same[0])
		for _, n := range same[1:] {
			if diff := cmp.Diff(want, shape(n)); diff != "" {
				t.Fatalf("%d and %d bytes look different: %s", same[0], n, diff)
			}
		}
	}
}

func TestUnpad(t *testing.T) {
	for _, n := range []int{0, 60, 61, 92, 1000} {
		want := randomBytes(n)
		if got, ok := unpad(pad(make([]byte, PaddedSize(n)), want)); !ok || !bytes.Equal(got, want) || cap(got) != n {
			t.Errorf("%d bytes: %v", n, ok)
		}
	}
	for name, b := range map[string][]byte{
		"short":            make([]byte, 63),
		"longer than all":  append([]byte{0, 0, 0, 61}, make([]byte, 60)...),
		"a smaller bucket": append([]byte{0, 0, 0, 1}, make([]byte, 92)...),
		"huge":             append([]byte{255, 255, 255, 255}, make([]byte, 60)...),
	} {
		if got, ok := unpad(b); ok {
			t.Errorf("%s: %x", name, got)
		}
	}
}
