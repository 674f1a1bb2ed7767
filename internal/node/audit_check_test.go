package node

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

func TestStatusShowsEachAuditProblemForSomeDays(t *testing.T) {
	var report auditReport
	check := func(when string, ago time.Duration, want int, kinds map[dsv.NodeID]string) {
		t.Helper()
		var chains []dsv.AuditChain
		for node, kind := range kinds {
			chains = append(chains, dsv.AuditChain{Node: node, Problems: []dsv.AuditProblem{{Kind: kind}}})
		}
		report = report.next(chains, time.Now().Add(-ago))
		var c auditCheck
		c.report.Store(&report)
		if got := c.findings(); len(got) != want {
			t.Errorf("%s: %v, want %d findings", when, got, want)
		}
	}
	check("a problem of last week", 7*day, 0, map[dsv.NodeID]string{"n1": dsv.AuditEnded})
	check("a node is down", 6*day, 0, map[dsv.NodeID]string{"n2": dsv.AuditSilent, "n3": dsv.AuditEnded})
	check("it is still down", 2*day, 1, map[dsv.NodeID]string{"n2": dsv.AuditSilent})
	check("the old problem is seen again", day, 0, map[dsv.NodeID]string{"n1": dsv.AuditEnded})
	check("a new problem", time.Hour, 1, map[dsv.NodeID]string{"n1": dsv.AuditEnded, "n4": dsv.AuditChanged})
	check("its traces are gone", 0, 1, nil)
}
