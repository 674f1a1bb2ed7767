package compat

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// compareWithLatest fails the test for each line that breaks returns for the latest release.
func compareWithLatest(t *testing.T, breaks func(old *release.Release) []string) {
	release.Require(t)
	t.Parallel()
	report(t, breaks(release.Latest()))
}

func report(t *testing.T, breaks []string) {
	t.Helper()
	if len(breaks) > 0 {
		t.Errorf("the tree has lost or changed:\n%s", strings.Join(breaks, "\n"))
	}
}

// expectBreak fails the test unless one of breaks contains want. It shows that a comparison can fail.
func expectBreak(t *testing.T, breaks []string, want string) {
	t.Helper()
	if !strings.Contains(strings.Join(breaks, "\n"), want) {
		t.Errorf("the comparison does not report %q, only %q", want, breaks)
	}
}

// facts is a set of statements about one version, such as "dsvctl secret put --exact".
type facts map[string]bool

// without returns the facts of f that other lacks, sorted.
func (f facts) without(other facts) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(fact string) bool { return other[fact] })
}

// must fails the test on an error.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
