package compat

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/compat/release"
)

// watchAuditLog exports the audit logs of the old nodes. The check is that the tree's nodes have each record unchanged
// and in a sound chain, find an old read, and continue the old export.
func (old *oldCluster) watchAuditLog(t *testing.T) check {
	t.Helper()
	s, written := old.site, old.samples[0]
	must(t, written.read(t, s, written.roleToken))
	reader := written.namespace + "-role"
	before, cursor := exportAudit(t, s, "")
	nodes := map[dsv.NodeID]bool{}
	for _, record := range before {
		nodes[record.Node] = true
	}
	if len(nodes) != old.Nodes() {
		t.Fatalf("only %v have audit records", nodes)
	}
	askedAt := time.Now()

	return check{"audit logs", func(t *testing.T) {
		after, _ := exportAudit(t, s, "")
		rest, _ := exportAudit(t, s, cursor)
		for id, record := range before {
			if diff := cmp.Diff(record, after[id]); diff != "" {
				t.Fatalf("the record %s has changed (-old +new):\n%s", id, diff)
			}
		}
		for id, record := range after {
			_, wasExported := before[id]
			if _, isExported := rest[id]; wasExported == isExported {
				t.Fatalf("the export repeats or skips %+v", record)
			}
		}

		c := s.client(t, s.lay.Token(), s.endpoints...)
		reads, err := c.AuditReads(t.Context(), dsv.AuditFilter{Caller: reader}, dsv.AuditByCaller)
		must(t, err)
		if len(reads.Reads) != 1 || reads.Reads[0].Key != "PLAIN" || !reads.Reads[0].First.Before(askedAt) {
			t.Errorf("the read before the upgrade is not found: %+v", reads)
		}
		if reads.CompleteSince.IsZero() || !reads.CompleteSince.Before(askedAt) {
			t.Errorf("the old records count as incomplete: %+v", reads.AuditCoverage)
		}
		s.mustCtl(t, release.Tree.Bin(t), "audit", "verify")
		t.Logf("%d audit records are unchanged", len(before))
	}}
}

// exportAudit returns the records of all nodes after a cursor, by their ids, and the cursor after them.
func exportAudit(t *testing.T, s site, cursor string) (map[string]dsv.AuditRecord, string) {
	t.Helper()
	c := s.client(t, s.lay.Token(), s.endpoints...)
	records := map[string]dsv.AuditRecord{}
	for {
		page, err := c.AuditRecords(t.Context(), dsv.AuditFilter{}, cursor, 0)
		must(t, err)
		if len(page.Silent) > 0 || len(page.Gaps) > 0 {
			t.Fatalf("the export lacks the records of %v, and %+v", page.Silent, page.Gaps)
		}
		for _, record := range page.Records {
			records[record.ID] = record
		}
		cursor = page.Cursor
		if !page.More {
			return records, cursor
		}
	}
}
