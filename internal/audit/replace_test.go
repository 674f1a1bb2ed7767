package audit_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The short form replaces every disk and one member, and the long form every member too.
func TestHistoryOutlastsReplacements(t *testing.T) {
	long.Slow(t)
	w := start(t, cluster.Options{})
	w.store(t, "app", 1)
	leaked := w.issue(t, "leaked", "app", "read")
	out := filepath.Join(t.TempDir(), "audit.jsonl")
	export := []string{"audit", "export", "--out", out, "--cursor", out + ".cursor"}
	has(t, w.ctl(t, 0, export...), "!WARNING")
	reads := 0
	readAt := func(node int) {
		w.expect(t, 200, node, leaked, get("app", 0))
		reads++
	}
	allIsKept := func() {
		t.Helper()
		has(t, w.ctl(t, 0, "audit", "exposed", "leaked", "--current"), fmt.Sprintf(`^app:K0 1 current yes %d \S+ \S+ ?$`, reads), "!WARNING")
		has(t, w.ctl(t, 0, "audit", "list", "--limit", "1000"), "!WARNING", "!UNREPORTED", "!known from other nodes")
		has(t, w.ctl(t, 0, "audit", "verify"), `^n1 \d+ \S+ n\d.* ok$`)
		has(t, w.ctl(t, 0, export...), "!WARNING")
		has(t, w.ctl(t, 0, "status"), "!audit")
	}

	for node := range w.Nodes() {
		w.ctl(t, 0, "nodes", "may-stop", string(w.NodeID(node)), "--wait", "2m")
		readAt(node) // Only the stop can send its audit record.
		w.replaceDisk(t, node, w.Node(node).Stop)
	}
	allIsKept()

	for i := range long.Choose(1, 5) {
		old, fresh := dsv.NodeID(fmt.Sprint("n", i+1)), dsv.NodeID(fmt.Sprint("n", i+6))
		readAt(w.IndexOf(old))
		if i == 1 {
			w.changeMembers(t, fresh, "add")
			w.changeMembers(t, "", "remove", "--yes", string(old))
		} else {
			w.changeMembers(t, fresh, "replace", "--yes", string(old))
		}
		must(t, w.RemoveNode(old))
		w.client = crypt.Must(w.Client())
		w.healthy(t)
		w.awaitTwoCopies(t, old)
	}
	allIsKept()
	exportedOnce(t, out, reads)

	// A disk that fails keeps its last second to itself.
	w.replaceDisk(t, 0, w.Node(0).Kill)
	missing := fmt.Sprintf("WARNING: records of %s are missing from 20.* until 20", w.NodeID(0))
	has(t, w.ctl(t, 6, "audit", "exposed", "leaked"), "app:K0 1 current", missing, "every read of a value still shows")
	has(t, w.ctl(t, 6, "audit", "list", "app:NONE", "-o", "json"), `"complete": ?false`, `"kind": ?"ended"`)
	has(t, w.expect(t, 200, 1, w.token, "GET /v1/audit/reads"), `"complete":false,"reads_complete":true,"gaps":\[\{`)
	has(t, w.ctl(t, 6, export...), "the export may lack records of "+string(w.NodeID(0)))
	has(t, w.ctl(t, 0, export...), "!WARNING")
	w.issue(t, "younger", "app", "read")
	has(t, w.ctl(t, 0, "audit", "exposed", "younger"), "no read or write by this caller", "!WARNING")
}

// awaitTwoCopies waits until two members have each chain of a former one. Until then, one disk can take a chain with it.
func (w *world) awaitTwoCopies(t *testing.T, former dsv.NodeID) {
	t.Helper()
	eventually(t, func() error {
		disks := map[string]int{}
		for node := range w.Nodes() {
			for _, file := range crypt.Must(filepath.Glob(fmt.Sprintf("%s/copy.%s.*.bounds", w.auditDir(node), former))) {
				disks[filepath.Base(file)]++
			}
		}
		if len(disks) == 0 || slices.Contains(slices.Collect(maps.Values(disks)), 1) {
			return fmt.Errorf("the copies of %s: %v", former, disks)
		}
		return nil
	})
}

func (w *world) replaceDisk(t *testing.T, node int, end func() error) {
	t.Helper()
	must(t, errors.Join(end(), os.RemoveAll(w.DataDir(node)), w.Node(node).Start(), w.WaitReady(ctx, node)))
	w.healthy(t)
}

// changeMembers runs dsvctl member, and starts the new node if one is named.
func (w *world) changeMembers(t *testing.T, fresh dsv.NodeID, args ...string) {
	t.Helper()
	started := make(chan error, 1)
	if fresh == "" {
		started <- nil
	} else {
		argument, start, err := w.PlanNodeWithStart(fresh)
		must(t, err)
		args = append(args, argument)
		go func() { started <- start(t.Context()) }()
	}
	operator := []string{"--dir", w.Layout().Dir, "--with", w.Layout().OperatorKey(1)}
	has(t, w.ctl(t, 0, slices.Concat([]string{"member"}, args, operator)...), "!WARNING")
	must(t, errors.Join(<-started, w.WaitReady(ctx, w.Nodes()-1)))
}

// exportedOnce checks that a file has each chain from its first record on, and so many reads by their gateways.
func exportedOnce(t *testing.T, file string, reads int) {
	t.Helper()
	last := map[string]uint64{}
	for line := range bytes.Lines(crypt.Must(os.ReadFile(file))) {
		var r dsv.AuditRecord
		must(t, json.Unmarshal(line, &r))
		chain := r.ID[:len(r.Node)+9]
		if last[chain]++; r.Sequence != last[chain] {
			t.Fatalf("the export has record %d of %s in the place of %d", r.Sequence, chain, last[chain])
		}
		if r.Operation == dsv.AuditRead && r.Role == dsv.AuditGateway {
			reads -= int(r.Count)
		}
	}
	if reads != 0 {
		t.Errorf("the export lacks %d reads", reads)
	}
}

func TestARestoreIsReported(t *testing.T) {
	long.Only(t)
	w := start(t, cluster.Options{})
	w.store(t, "app", 1)
	w.expect(t, 200, 0, w.issue(t, "leaked", "app", "read"), get("app", 0))
	dir := t.TempDir()
	for _, node := range []string{"n1", "n2", "n3"} {
		must(t, os.Mkdir(filepath.Join(dir, node), 0o700))
		w.ctl(t, 0, "backup", node, "--out", filepath.Join(dir, node), "--cluster", w.Layout().CustodianCluster())
	}
	restored := w.restore(t, crypt.Must(filepath.Glob(dir+"/*/*.dsvbackup")))
	// The backups have the read, and nothing has the time between them and the restore.
	has(t, restored.ctl(t, 6, "audit", "exposed", "leaked", "--current"), "app:K0 1 current", "WARNING: reads are known only since",
		"records of n1 are missing from .* restored", "records of n5 are missing .*until")
	has(t, restored.ctl(t, 6, "audit", "readers", "app:K0"), "WARNING: reads are known only since")
	has(t, restored.ctl(t, 6, "audit", "unused"), "WARNING: reads are known only since")
}

// restore makes a second cluster from backups of the first three nodes.
func (w *world) restore(t *testing.T, backups []string) *world {
	lay := w.Layout()
	fingerprint := crypt.Must(setup.LoadTopology(lay.Topology())).Cluster.ID
	c, err := cluster.Start(ctx, cluster.Options{
		Dir: t.TempDir(), Restore: backups, Init: []string{"--fingerprint", fingerprint},
	})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	keys := crypt.Must(filepath.Glob(lay.CustodianKey("*")))
	eventually(t, func() error {
		for _, key := range keys[:2] { // The exit code also reports the nodes without a backup.
			_ = c.Ctl(ctx, "unseal", key, "--cluster", c.Layout().CustodianCluster()).Run()
		}
		out, err := c.Ctl(ctx, "log", "rebuild", "--yes", "--dir", c.Layout().Dir, "--with", lay.OperatorKey(1), "--trust", "n1,n2,n3").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	must(t, c.WaitAll(ctx))
	restored := &world{Cluster: c}
	restored.healthy(t)
	return restored
}
