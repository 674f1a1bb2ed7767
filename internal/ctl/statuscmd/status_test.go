package statuscmd

import (
	"bytes"
	"testing"

	"github.com/dsvault/dsv"
)

// What a hostile node puts into its status neither commands the terminal nor adds a line.
func TestAStatusDoesNotCommandTheTerminal(t *testing.T) {
	var out bytes.Buffer
	const evil = "x\x1b[2K\nn2"
	lines := func(text string) int {
		out.Reset()
		statusTable(&out, comparedStatus{Status: dsv.Status{State: text, Cluster: text,
			Findings: []dsv.Finding{{ID: text, Severity: text, Text: text, Next: text, Runbook: text}, {Text: text, CausedBy: text}},
			Log:      dsv.LogStatus{Brokers: []string{text}}, Partitions: []dsv.PartitionStatus{{Diverged: text}}}})
		return bytes.Count(out.Bytes(), []byte("\n"))
	}
	if want := lines("x"); lines(evil) != want || bytes.ContainsRune(out.Bytes(), 0x1b) {
		t.Errorf("status shows %q, want %d lines", out.String(), want)
	}
}
