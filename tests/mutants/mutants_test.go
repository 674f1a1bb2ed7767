package main

import (
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/overlay"
	"github.com/dsvault/dsv/tests/patched"
)

// Who changes a line that a variant replaces learns it here, without a run of `make mutants`.
func TestEveryVariantApplies(t *testing.T) {
	seen := map[string]bool{}
	for _, v := range overlay.Variants {
		if seen[v.Name] || len(v.Edits) == 0 || v.Seed == 0 {
			t.Errorf("%s needs a name of its own, an edit, and a seed", v.Name)
		}
		seen[v.Name] = true
		for _, e := range v.Edits {
			if !strings.HasPrefix(e.File, "internal/") && !strings.HasPrefix(e.File, patchedBadger) || strings.HasSuffix(e.File, "_test.go") || e.Old == e.New {
				t.Errorf("%s does not change the product in %s", v.Name, e.File)
			}
		}
		t.Run(v.Name, func(t *testing.T) { checkApplies(t, v) })
	}
}

// patchedBadger is the folder into which make writes the patched Badger.
const patchedBadger = ".build/badger/"

// checkApplies fails unless the edits of v find their texts and leave valid Go.
func checkApplies(t *testing.T, v overlay.Variant) {
	if slices.ContainsFunc(v.Edits, func(e overlay.Edit) bool { return strings.HasPrefix(e.File, patchedBadger) }) {
		patched.Require(t, badger.Patched())
	}
	files, err := overlay.Apply("../..", v.Edits)
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), path, text, 0); err != nil {
			t.Error(err)
		}
	}
}

func TestTextMustStandOnce(t *testing.T) {
	for _, old := range []string{"no such text", "err"} {
		if _, err := overlay.Apply(".", []overlay.Edit{{File: "build.go", Old: old}}); err == nil {
			t.Errorf("%q was replaced", old)
		}
	}
}

func TestOnlyAFailedCheckIsACatch(t *testing.T) {
	for _, c := range []struct {
		name, output string
		exitedWell   bool
		what         string
		isError      bool
	}{
		{"passes", "    a_test.go:1: 1 seeds\n--- PASS: TestA (1s)\n", true, "", false},
		{"fails", "    a_test.go:2: I4\n    a_test.go:1: 1 seeds\n--- FAIL: TestA (1s)\n", false, "a_test.go:2: I4", false},
		{"is not there", "testing: warning: no tests to run\nPASS\n", true, "", true},
		{"is skipped", "    a_test.go:1: not here\n--- SKIP: TestA (0s)\nPASS\n", true, "", true},
		{"hangs", "=== RUN   TestA\npanic: TestA hangs\n", false, "", true},
		{"is killed", "=== RUN   TestA\n", false, "", true},
	} {
		if what, err := verdict("TestA", c.output, c.exitedWell); what != c.what || (err != nil) != c.isError {
			t.Errorf("a test that %s: %q, %v", c.name, what, err)
		}
	}
}
