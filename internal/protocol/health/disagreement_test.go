package health

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
)

func TestADisagreementLeadsAndTakesOnlyItsSymptoms(t *testing.T) {
	id, next := MembersDisagree.id, MembersDisagree.next
	findings := []dsv.Finding{
		{ID: "keeper-down", Severity: dsv.KeyAtRisk, Next: "own"},
		{ID: "root-key-at-risk", CausedBy: "keeper-down", Next: "own"},
		{ID: "member-down", Subject: "n3", Severity: dsv.ReadOnly, Next: "own"},
		{ID: "member-down", Subject: "n4, n5", Severity: dsv.ReadOnly, Next: "own"},
		{ID: "no-write-quorum", CausedBy: "member-down", Next: "own"},
		{ID: "log-damaged", Severity: dsv.Degraded, Next: "own"},
	}
	if got := disagreementFirst(findings); !slices.Equal(got, findings) {
		t.Errorf("without a disagreement: %+v", got)
	}

	got := disagreementFirst(append(findings, dsv.Finding{ID: id, Subject: "n1, n2, n4, n5", Severity: dsv.Degraded, Next: next}))
	var order []string
	for _, f := range got {
		order = append(order, f.ID+"<"+f.CausedBy)
		if explained := f.ID == id || f.CausedBy == id; explained != (f.Next == next) {
			t.Errorf("%s has the next step %q", f.ID, f.Next)
		}
	}
	want := []string{id + "<", "member-down<" + id, "no-write-quorum<" + id, "log-damaged<" + id,
		"keeper-down<", "root-key-at-risk<keeper-down", "member-down<"}
	if !slices.Equal(order, want) || got[0].Severity != dsv.ReadOnly || got[6].Subject != "n3" {
		t.Errorf("got %+v", got)
	}
	if again := disagreementFirst(got); !slices.Equal(again, got) {
		t.Errorf("dsvctl would reorder what a node has ordered: %+v", again)
	}
}
