package main

import (
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/failpoints/fail"
	"github.com/dsvault/dsv/tests/long"
	"github.com/dsvault/dsv/tests/overlay"
)

// Who changes an anchor learns it here, without a run of `make failpoints`.
func TestEveryPointApplies(t *testing.T) {
	long.Only(t)
	points, seen := slices.Concat(coordinator, others), map[string]bool{}
	for _, p := range points {
		if seen[p.name] || strings.Count(p.code, "HIT") != 1 {
			t.Errorf("%s needs a name of its own, and one HIT", p.name)
		}
		seen[p.name] = true
	}
	list, err := product("../..", nil)
	if err != nil {
		t.Fatal(err)
	}
	files, err := overlay.Apply("../..", list)
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), path, text, 0); err != nil {
			t.Error(err)
		}
	}
}

func TestSleepOutlastsATransactionTwice(t *testing.T) {
	if fail.Sleep.Microseconds() != 2*meta.MaxSkew {
		t.Errorf("a point sleeps for %v, and a transaction lives for %d µs", fail.Sleep, meta.MaxSkew)
	}
}
