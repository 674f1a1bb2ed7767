package compat

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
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

// The nodes of releases before 0.4 keep no copies, so a new disk loses its records. A new root key loses none, though
// both look alike in the log.
func TestAuditGapsFromBeforeAnUpgrade(t *testing.T) {
	release.Require(t)
	long.Only(t)
	t.Parallel()
	for _, r := range release.Supported {
		if !r.Extended() || r.HasLevel6() {
			continue
		}
		t.Run(r.Name, func(t *testing.T) {
			old := &oldCluster{bin: r.Bin(t)}
			old.Cluster, old.site = startCluster(t, cluster.Options{Bin: old.bin})
			writeSample(t, old.site, old.bin, "first")
			restart := func(i int, change func() error) {
				must(t, errors.Join(old.Node(i).Stop(), change(), old.Node(i).Start(), old.WaitReady(t.Context(), i)))
				old.settle(t)
			}
			old.settle(t)
			old.site.mustCtl(t, old.bin, "keys", "rotate", "n2")
			old.settle(t)
			for _, i := range []int{0, 2, 3, 4} {
				restart(i, func() error { return os.RemoveAll(old.DataDir(i)) })
			}
			// Without the heads that n2 has witnessed, nobody knows of the first chain of n1.
			restart(1, func() error { return os.RemoveAll(old.DataDir(1) + "/audit/heads") })

			old.restartWithTree(t)
			old.site.upgradeLog(t, old.Layout().OperatorKey(1))
			c := old.site.client(t, old.Layout().Token(), old.Endpoint(0))
			reads, err := c.AuditReads(t.Context(), dsv.AuditFilter{}, dsv.AuditByCaller)
			must(t, err)
			var lacking []dsv.NodeID
			for _, gap := range reads.Gaps {
				lacking = append(lacking, gap.Node)
			}
			if !slices.Equal(slices.Compact(lacking), []dsv.NodeID{"n1", "n3", "n4", "n5"}) || reads.ReadsComplete {
				t.Errorf("the coverage is %+v", reads.AuditCoverage)
			}
		})
	}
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
