package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestLinesGiveAdviceOncePerCause(t *testing.T) {
	got := Lines([]dsv.Finding{
		{ID: "a", Severity: dsv.ReadOnly, Text: "cause", Next: "Act.", Runbook: "a.md", Alarm: true},
		{ID: "b", CausedBy: "a", Text: "effect", Next: "Not this.", Runbook: "b.md"},
		{Severity: FailedCheck, Text: "ports: one", Next: "Free it."},
		{Severity: FailedCheck, Text: "ports: two", Next: "Free it."},
		{Severity: "warning", Text: "disk: slow"},
	})
	want := []string{
		"  ALARM cause [a, read-only]",
		"    so:    effect",
		"    next:  Act.",
		"    see:   a.md",
		"  FAILED ports: one",
		"  FAILED ports: two",
		"    next:  Free it.",
		"  WARNING disk: slow",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}
