package main

import (
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

// Who changes a line that a variant replaces learns it here, without a run of `make mutants`.
func TestEveryVariantApplies(t *testing.T) {
	seen := map[string]bool{}
	for _, v := range variants {
		if seen[v.name] || len(v.edits) == 0 || (v.seed == 0) == (v.fixed == nil) {
			t.Errorf("%s needs a name of its own, an edit, and either a seed or a schedule", v.name)
		}
		seen[v.name] = true
		for _, e := range v.edits {
			if !strings.HasPrefix(e.file, "internal/") || strings.HasSuffix(e.file, "_test.go") || e.old == e.new {
				t.Errorf("%s does not change the product in %s", v.name, e.file)
			}
		}
		files, err := apply("../..", v.edits)
		if err != nil {
			t.Errorf("%s: %v", v.name, err)
		}
		for path, text := range files {
			if _, err := parser.ParseFile(token.NewFileSet(), path, text, 0); err != nil {
				t.Errorf("%s: %v", v.name, err)
			}
		}
	}
}

func TestTextMustStandOnce(t *testing.T) {
	for _, old := range []string{"no such text", "err"} {
		if _, err := apply(".", []edit{{"build.go", old, ""}}); err == nil {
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
