package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/faults/failpoints/fail"
	"github.com/dsvault/dsv/tests/kit/overlay"
)

// Who changes an anchor learns it here, without a run of `make failpoints`.
func TestEveryPointApplies(t *testing.T) {
	points, seen := slices.Concat(coordinator, others), map[string]bool{}
	for _, p := range points {
		if seen[p.name] || strings.Count(p.code, "HIT") != 1 {
			t.Errorf("%s needs a name of its own, and one HIT", p.name)
		}
		seen[p.name] = true
	}
	list, err := product("../../..", nil)
	if err != nil {
		t.Fatal(err)
	}
	checker, err := overlay.NewChecker("../../..", "./cmd/...", "./tests/faults/failpoints/fail")
	if err != nil {
		t.Fatal(err)
	}
	if err := checker.Check(list); err != nil {
		t.Error(err)
	}
}

func TestSleepOutlastsATransactionTwice(t *testing.T) {
	if fail.Sleep.Microseconds() != 2*meta.MaxSkew {
		t.Errorf("a point sleeps for %v, and a transaction lives for %d µs", fail.Sleep, meta.MaxSkew)
	}
}
