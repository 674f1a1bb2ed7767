package divergence

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestCompare(t *testing.T) {
	later := func(stance Stance) Copy { return Copy{Generation: 1, Stance: stance} }
	follows, waits, lost := Copy{Stance: Follows}, Copy{Stance: Waits}, Copy{Stance: Lost}
	for name, c := range map[string]struct {
		copies []Copy
		says   string // empty if they agree
	}{
		"all follow":                   {[]Copy{follows, follows, {}}, ""},
		"all find the log damaged":     {[]Copy{lost, lost, waits, {}}, ""},
		"they restart for a new log":   {[]Copy{later(Follows), waits, lost}, ""},
		"one has told nothing":         {[]Copy{follows, later(Unknown)}, ""},
		"the majority went back":       {[]Copy{follows, follows, lost}, "applied on n3 are missing from the log that is followed by n1, n2"},
		"the minority went back":       {[]Copy{follows, lost, lost}, "applied on n2, n3 are missing from the log that is followed by n1"},
		"one is outvoted":              {[]Copy{follows, follows, {Stance: Refuses}}, "refused by n3, and followed by n1, n2"},
		"they went back over a move":   {[]Copy{follows, follows, later(Waits)}, "known to n3, but not to n1, n2"},
		"they read different records":  {[]Copy{{Stance: Follows, Differing: []dsv.NodeID{"n2"}}, follows}, "on n2 differ from those on n1"},
		"one missed the end of a move": {[]Copy{later(Follows), later(Follows), follows}, "known to n1, n2, but not to n3"},
	} {
		for i := range c.copies {
			c.copies[i].Node = dsv.NodeID(fmt.Sprint("n", i+1))
		}
		d := Compare(c.copies)
		if (d == nil) != (c.says == "") || d != nil && !strings.HasSuffix(d.Text, c.says) {
			t.Errorf("%s: got %+v, want %q", name, d, c.says)
		}
	}
}

func TestADisagreementLeadsAndTakesOnlyItsSymptoms(t *testing.T) {
	findings := []dsv.Finding{
		{ID: "keeper-down", Severity: dsv.KeyAtRisk, Next: "own"},
		{ID: "root-key-at-risk", CausedBy: "keeper-down", Next: "own"},
		{ID: "member-down", Subject: "n3", Severity: dsv.ReadOnly, Next: "own"},
		{ID: "member-down", Subject: "n4, n5", Severity: dsv.ReadOnly, Next: "own"},
		{ID: "no-write-quorum", CausedBy: "member-down", Next: "own"},
		{ID: "log-damaged", Severity: dsv.Degraded, Next: "own"},
	}
	if got := AsRootCause(findings); !slices.Equal(got, findings) {
		t.Errorf("without a disagreement: %+v", got)
	}

	got := AsRootCause(append(findings, dsv.Finding{ID: ID, Subject: "n1, n2, n4, n5", Severity: dsv.Degraded, Next: Next}))
	var order []string
	for _, f := range got {
		order = append(order, f.ID+"<"+f.CausedBy)
		if explained := f.ID == ID || f.CausedBy == ID; explained != (f.Next == Next) {
			t.Errorf("%s has the next step %q", f.ID, f.Next)
		}
	}
	want := []string{ID + "<", "member-down<" + ID, "no-write-quorum<" + ID, "log-damaged<" + ID,
		"keeper-down<", "root-key-at-risk<keeper-down", "member-down<"}
	if !slices.Equal(order, want) || got[0].Severity != dsv.ReadOnly || got[6].Subject != "n3" {
		t.Errorf("got %+v", got)
	}
	if again := AsRootCause(got); !slices.Equal(again, got) {
		t.Errorf("dsvctl would reorder what a node has ordered: %+v", again)
	}
}
