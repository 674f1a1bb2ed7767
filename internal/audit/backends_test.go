package audit_test

import (
	"errors"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// Each node moves to another backend, keeps its chain, and records on.
func TestEveryBackendRecords(t *testing.T) {
	long.Only(t)
	var databases []*servers.Server
	for _, driver := range servers.Drivers {
		if driver != "badger" && driver != "memory" {
			databases = append(databases, servers.New(t, driver, ""))
		}
	}
	w := start(t, cluster.Options{})
	w.store(t, "shop", 1)
	w.ctl(t, 0, "audit", "verify")
	for node, database := range databases {
		must(t, errors.Join(w.Node(node).Stop(), database.Assign(w.Cluster, node), w.Node(node).Start(), w.WaitReady(ctx, node)))
		w.healthy(t)
	}
	for node := range 5 {
		w.expect(t, 200, node, w.token, get("shop", 0))
	}
	recorded := map[string]bool{}
	page, err := w.client.AuditRecords(ctx, dsv.AuditFilter{Operation: dsv.AuditRead}, "", 0)
	must(t, err)
	for _, r := range page.Records {
		recorded[string(r.Node)+" "+r.Role] = true
	}
	if len(recorded) != 10 {
		t.Errorf("each node must have recorded in both roles: %v", recorded)
	}
	w.ctl(t, 0, "audit", "verify")
}
