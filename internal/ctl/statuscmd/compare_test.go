package statuscmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

const disagree, notCompared = "members-disagree", "members-not-compared"

// answerAt is the answer of a healthy node, which raises no alarm about a disagreement by itself.
func answerAt(applied, end int64, change ...func(*dsv.Status)) memberAnswer {
	s := dsv.Status{State: dsv.Healthy, Partitions: []dsv.PartitionStatus{{Applied: applied, End: end, T: dsv.TimeOf(applied)}}}
	for _, f := range change {
		f(&s)
	}
	return memberAnswer{status: s}
}

func roundOf(answers ...memberAnswer) statusRound {
	for i := range answers {
		answers[i].node = dsv.NodeID(fmt.Sprint("n", i+1))
		answers[i].status.Node = answers[i].node
	}
	return statusRound{answers[0].status, answers}
}

func TestStatusComparesTheAnswers(t *testing.T) {
	stopped := func(s *dsv.Status) {
		s.Partitions[0].Diverged = "stopped"
		s.Findings = []dsv.Finding{{ID: "log-damaged"}}
	}
	trimmed := func(s *dsv.Status) { s.Partitions[0].Begin = 8 }
	gone := func(s *dsv.Status) { s.Findings = []dsv.Finding{{ID: "topics-gone"}} }
	otherClock := func(s *dsv.Status) { s.Partitions[0].T = dsv.TimeOf(5e6) }
	digest := func(d string) func(*dsv.Status) { return func(s *dsv.Status) { s.Partitions[0].Digest = d } }
	reports := func(s *dsv.Status) { s.Findings = []dsv.Finding{{ID: disagree, Text: "n3 differs"}} }
	failed := func(kind dsv.Kind, code dsv.Code) memberAnswer { return memberAnswer{err: dsv.E(kind, code, "no")} }
	refusal := failed(dsv.KindUnauthenticated, "")
	unproven := failed(dsv.KindConflict, dsv.CodeNotReady)
	unproven.unproven = true
	seesN2At := func(offset int64) func(*dsv.Status) {
		return func(s *dsv.Status) { s.Members = []dsv.MemberStatus{{Node: "n2", Position: offset}} }
	}
	at9 := answerAt(9, 10)
	const nextLog = dsv.LogPlaces

	for name, c := range map[string]struct {
		first, second []memberAnswer // without second, the answers stay as they are
		id, text      string         // of the first finding; empty if there is none
	}{
		"one lags":               {first: []memberAnswer{at9, answerAt(3, 10)}},
		"one is out of reach":    {first: []memberAnswer{at9, failed(dsv.KindUnavailable, client.CodeUnreachable)}},
		"one starts":             {first: []memberAnswer{at9, failed(dsv.KindUnavailable, dsv.CodeSealed)}},
		"one lagged past a trim": {first: []memberAnswer{at9, answerAt(3, 10, stopped, trimmed)}},
		"one asks an old leader": {first: []memberAnswer{at9, answerAt(20, 21)}},
		"one awaits a new log":   {first: []memberAnswer{answerAt(nextLog+9, nextLog+10), answerAt(9, -1, gone)}},
		"one has yet to restart": {first: []memberAnswer{answerAt(nextLog+9, nextLog+10, seesN2At(10)), unproven}},
		"one pulls under load": {
			first: []memberAnswer{at9, answerAt(12, -1)}, second: []memberAnswer{answerAt(19, 20), answerAt(22, -1)}},
		"one learns of a token late": {first: []memberAnswer{at9, refusal}, second: []memberAnswer{at9, at9}},

		"the log went back":       {first: []memberAnswer{at9, answerAt(20, 10, stopped)}, id: disagree, text: "applied on n2 are missing"},
		"it has not noticed that": {first: []memberAnswer{at9, answerAt(20, -1)}, id: disagree, text: "applied on n2 are missing"},
		"the log has grown again": {first: []memberAnswer{answerAt(30, 31), answerAt(20, 31, stopped)}, id: disagree, text: "refused by n2"},
		"its settings diverged":   {first: []memberAnswer{at9, failed(dsv.KindUnavailable, dsv.CodeLogDiverged)}, id: disagree, text: "refused by n2"},
		"another generation":      {first: []memberAnswer{at9, answerAt(nextLog+9, -1, gone)}, id: disagree, text: "known to n2, but not to n1"},
		"a peer on a later log":   {first: []memberAnswer{answerAt(9, 10, seesN2At(nextLog+5)), unproven}, id: disagree, text: "known to n2"},
		"another newest record":   {first: []memberAnswer{at9, answerAt(9, 10, otherClock)}, id: disagree, text: "on n2 differ"},
		"another digest": {first: []memberAnswer{answerAt(300, 310, digest("256:aa")), answerAt(309, 310, digest("256:bb"))},
			id: disagree, text: "on n2 differ"},
		"another member hears more": {first: []memberAnswer{at9, answerAt(9, 10, reports)}, id: disagree, text: "n2 says: `n3 differs`"},
		"one refuses the token":     {first: []memberAnswer{at9, refusal}, id: notCompared, text: "n1 accepts is refused by n2"},
		"one proves nothing":        {first: []memberAnswer{at9, unproven}, id: notCompared, text: "no token was sent to n2"},
	} {
		before := roundOf(c.first...)
		now := before
		if before.needsRecheck() && c.second != nil {
			now = roundOf(c.second...)
		}
		s := now.compare(before)
		if c.id == "" {
			if len(s.Findings) > 0 || s.State != dsv.Healthy {
				t.Errorf("%s: %s with %+v", name, s.State, s.Findings)
			}
			continue
		}
		if len(s.Findings) == 0 || s.Findings[0].ID != c.id || !strings.Contains(s.Findings[0].Text, c.text) {
			t.Errorf("%s: got %+v, want %s with %q", name, s.Findings, c.id, c.text)
		}
		if alarm := c.id == disagree; alarm != (s.State == dsv.Degraded) || alarm != (len(s.Alarms) == 1) {
			t.Errorf("%s: %s with the alarms %q", name, s.State, s.Alarms)
		}
	}
}
