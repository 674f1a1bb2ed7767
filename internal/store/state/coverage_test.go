package state

import (
	"reflect"
	"testing"
)

func TestGapsAreJoinedButNeverForgotten(t *testing.T) {
	c := Coverage{Offset: 1000}
	for i := range int64(2 * maxGaps) {
		c.AddGap(Gap{From: 10*i + 5, To: 10*i + 7})
	}
	for i := range int64(2 * maxGaps) {
		if c.Covers(10*i+5) || c.Covers(10*i+6) {
			t.Errorf("gap %d is forgotten", i)
		}
	}
	const betweenNewest = 10 * (2*maxGaps - 1)
	if len(c.Gaps) != maxGaps || !c.Covers(4) || !c.Covers(betweenNewest) || c.Covers(1001) {
		t.Errorf("the gaps are %v", c.Gaps)
	}
}

func TestCoverageIsDecodedOnlyWhole(t *testing.T) {
	want := []Coverage{{Offset: -1}, {Offset: 1 << 50, Gaps: []Gap{{0, 3}, {7, 9}}}}
	b := EncodeCoverage(want...)
	if got, err := DecodeCoverage(b, 2); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for size := range len(b) {
		if _, err := DecodeCoverage(b[:size], 2); err == nil {
			t.Errorf("%d of %d bytes are taken", size, len(b))
		}
	}
	if _, err := DecodeCoverage(b, 1); err == nil {
		t.Error("bytes behind the end are taken")
	}
}
