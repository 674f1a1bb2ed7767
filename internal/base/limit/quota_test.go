package limit

import (
	"strconv"
	"testing"
)

// However many callers take all they can, the next one gets some.
func TestShare(t *testing.T) {
	var s Quota
	var got []int64
	for _, caller := range []string{"a", "b", "c", "d"} {
		n := int64(0)
		for s.Take(caller, 1, 1024) {
			n++
		}
		got = append(got, n)
	}
	if got[0] != 512 || got[1] != 256 || got[2] != 128 || got[3] != 64 {
		t.Errorf("they got %d", got)
	}
	s.Release("a", 512)
	if !s.Take("d", 200, 1024) || s.Take("a", 400, 1024) || s.Used() != 256+128+64+200 {
		t.Errorf("%d are in use: %v", s.Used(), s.byCaller)
	}
}

func TestQuotaForgetsCallersThatHoldNothing(t *testing.T) {
	var q Quota
	for i := range 10_000 {
		caller := strconv.Itoa(i)
		if q.Take(caller, 11, 10) || !q.Take(caller, 0, 10) || !q.Take(caller, 5, 10) {
			t.Fatalf("caller %d does not find the whole amount free", i)
		}
		q.Release(caller, 5)
	}
	if len(q.byCaller) != 0 || q.Used() != 0 {
		t.Errorf("%d callers are left, and hold %d", len(q.byCaller), q.Used())
	}
}
