package limit

import "testing"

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
		t.Errorf("%d are in use: %v", s.Used(), s.of)
	}
}
