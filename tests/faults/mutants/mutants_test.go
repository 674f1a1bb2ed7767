package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/overlay"
	"github.com/dsvault/dsv/tests/kit/patched"
)

// Who changes a line that a variant replaces learns it here, without a run of `make mutants`.
func TestEveryVariantApplies(t *testing.T) {
	checker := newChecker(t)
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
		t.Run(v.Name, func(t *testing.T) { checkApplies(t, checker, v) })
	}
}

// patchedBadger is the folder into which make writes the patched Badger.
const patchedBadger = ".build/badger/"

// checkApplies fails unless the edits of v find their texts and leave code that compiles.
func checkApplies(t *testing.T, checker *overlay.Checker, v overlay.Variant) {
	if slices.ContainsFunc(v.Edits, func(e overlay.Edit) bool { return strings.HasPrefix(e.File, patchedBadger) }) {
		patched.Require(t, badger.Patched())
	}
	if err := checker.Check(v.Edits); err != nil {
		t.Error(err)
	}
}

func newChecker(t *testing.T) *overlay.Checker {
	t.Helper()
	checker, err := overlay.NewChecker("../../..", "./cmd/...")
	if err != nil {
		t.Fatal(err)
	}
	return checker
}

func TestAnEditMustCompile(t *testing.T) {
	edit := overlay.Edit{File: "names.go", Old: "package dsv\n", New: "package dsv\nimport \"io\"\n"}
	if err := newChecker(t).Check([]overlay.Edit{edit}); err == nil || !strings.Contains(err.Error(), "not used") {
		t.Errorf("with an unused import: %v", err)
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
