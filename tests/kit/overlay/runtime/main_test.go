package main

import (
	"testing"

	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/overlay"
	"github.com/dsvault/dsv/tests/kit/patched"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// A release of Go or Badger that moves the text of a needed edit fails here, without a run of `make sim`.
func TestEveryEditApplies(t *testing.T) {
	patched.Require(t, badger.Patched())
	root, err := programs.Root()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(root)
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
