package overlay

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestASpeedupIsLeftOutAsAWhole(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "f"), []byte("a b c"), 0o600); err != nil {
		t.Fatal(err)
	}
	a, b, c, outdated := Edit{"f", "a", "A"}, Edit{"f", "b", "B"}, Edit{"f", "c", "C"}, Edit{"f", "d", "D"}

	var notes strings.Builder
	got, err := WithSpeedups(root, []Edit{a}, &notes, Speedup{"stale", []Edit{b, outdated}}, Speedup{"fresh", []Edit{c}})
	if err != nil || !slices.Equal(got, []Edit{a, c}) {
		t.Errorf("the edits are %v, %v", got, err)
	}
	if !strings.Contains(notes.String(), "stale") || strings.Contains(notes.String(), "fresh") {
		t.Errorf("the notes are %q", &notes)
	}
	if _, err := WithSpeedups(root, []Edit{outdated}, &notes); err == nil {
		t.Error("a needed edit was left out")
	}
}
