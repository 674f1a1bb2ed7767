package health

import (
	"slices"
	"testing"
)

// An alarm ends with its cause.
func TestAlarms(t *testing.T) {
	var a Alarms
	a.Clear(TopicsGone)
	gone := TopicsGone.Newf("the log is gone")
	differs := DigestsDiffer.Newf("a digest still differs")
	for _, f := range []*Finding{gone, DigestsDiffer.Newf("a digest differs"), differs} {
		if !a.Raise(f) {
			t.Errorf("%q is not new", f)
		}
	}
	if a.Raise(differs) {
		t.Error("the same message is new again")
	}
	if got := a.All(); !slices.Equal(got, []*Finding{differs, gone}) {
		t.Errorf("%q", got)
	}
	a.Clear(DigestsDiffer)
	if got := a.All(); !slices.Equal(got, []*Finding{gone}) || a.Has(DigestsDiffer) || !a.Has(DigestsDiffer, TopicsGone) {
		t.Errorf("after the end: %q", got)
	}
}
