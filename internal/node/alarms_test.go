package node

import (
	"slices"
	"testing"
)

// An alarm ends with its cause.
func TestAlarms(t *testing.T) {
	var a alarms
	a.set("log", "")
	a.set("log", "the log is wrong")
	a.set("digest 1 n2", "a digest differs")
	a.set("digest 1 n2", "a digest still differs")
	if got := a.all(); !slices.Equal(got, []string{"a digest still differs", "the log is wrong"}) {
		t.Errorf("%q", got)
	}
	a.set("digest 1 n2", "")
	if got := a.all(); !slices.Equal(got, []string{"the log is wrong"}) {
		t.Errorf("after the end: %q", got)
	}
}
