package node

import "testing"

func TestTheHeadroomShrinksAsTheCachesFill(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 300, 32: 295, 42: 200, 88: 45, 100: 30, 400: 25} {
		if got := gcPercent(liveMiB << 20); got != want {
			t.Errorf("%d live MiB get GOGC %d, want %d", liveMiB, got, want)
		}
	}
}

func TestOnlyAQuietNodeGivesMemoryBack(t *testing.T) {
	for name, c := range map[string]struct {
		perSecond, spare uint64
		want             int
	}{
		"quiet":            {idleBytes, minSpare, 3},
		"busy":             {idleBytes + 1, minSpare, 0},
		"nothing to spare": {0, minSpare - 1, 0},
	} {
		var idle idleHeap
		times := 0
		for second := range uint64(3 * idleSeconds) {
			if idle.observe(heapUse{allocated: second * c.perSecond, spare: c.spare}) {
				times++
			}
		}
		if times != c.want {
			t.Errorf("%s: memory was given back %d times, want %d", name, times, c.want)
		}
	}
	if readHeapUse().allocated == 0 {
		t.Error("the runtime reports no allocations")
	}
}
