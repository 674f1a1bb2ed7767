package main

import (
	"testing"

	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/overlay"
	"github.com/dsvault/dsv/tests/kit/patched"
)

// Who changes a line that the simulation hooks into learns it here, without a run of `make sim`.
func TestEveryHookApplies(t *testing.T) {
	patched.Require(t, badger.Patched())
	t.Chdir("../../../..")
	if _, err := write([]string{t.TempDir()}); err != nil {
		t.Fatal(err)
	}
	for _, v := range overlay.Variants {
		if !v.Exact {
			continue
		}
		if _, err := write([]string{t.TempDir(), v.Name}); err != nil {
			t.Errorf("beside the mutant %s: %v", v.Name, err)
		}
	}
}
