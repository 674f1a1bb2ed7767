package survival

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

var recordsAreInNoOldBackup = loss{
	page: "operate/audit.md", admits: "Backups from below format level 9 have no audit records", told: "WARNING: reads are known only since",
	ask: func(c *cell) string {
		out, err := c.Ctl(c.ctx, "audit", "exposed", c.name).CombinedOutput()
		if err == nil {
			return "the command has ended without an error"
		}
		return string(out)
	},
}

var clusterLines = []line{
	{
		name: "audit records",
		write: func(c *cell) {
			c.put("K", "one")
			leaked := c.clientOf(c.issue(c.reads()).Text(), c.Endpoint(0)) // This gateway has a backup.
			defer leaked.Close()
			c.ok(leaked.Get(c.ctx, c.path("K"), nil))
		},
		read: func(r *reader) {
			found, err := r.api().AuditReads(r.ctx, dsv.AuditFilter{Caller: r.name}, dsv.AuditByCaller)
			var reads []string
			for _, use := range found.Reads {
				reads = append(reads, fmt.Sprintf("%s read %s:%s, version %d, count %d, mark %q",
					use.CallerName, use.Namespace, use.Key, use.Version, use.Count, use.Mark))
			}
			r.note("reads", fmt.Sprint(reads), err)
		},
		shows: []string{`:K, version 1, count 1, mark ""`},
		lost:  map[*event]loss{releaseRestore: recordsAreInNoOldBackup},
	},
	{
		// The events use the operator's key and the custodians' keys, so they fail without them.
		name:  "the cluster's id, quorum and operator keys",
		kinds: []string{"record config", "row mc", "row rc", "row rn"},
		write: func(*cell) {},
		read: func(r *reader) {
			status, err := r.api().Status(r.ctx)
			r.note("the cluster", fmt.Sprintf("%s with %d members and k = %d", status.Cluster, len(status.Members), status.K), err)
		},
		shows: []string{"with 5 members and k = 3"},
	},
	{
		name:  "the cluster's audience",
		write: func(*cell) {},
		read: func(r *reader) {
			scope, err := r.api().SettingScope(r.ctx)
			r.note("audience", scope.Audience(), err)
		},
		shows: []string{"audience: dsv"},
	},
	{
		name:  "zones",
		write: nameZones,
		read: func(r *reader) {
			status, err := r.api().Status(r.ctx)
			zones := map[string]string{}
			for _, m := range status.Members {
				first, _, _ := strings.Cut(string(m.Node), "-") // A replacement has a suffix.
				zones[first] = m.Zone
			}
			r.note("zones", fmt.Sprint(zones), err)
		},
		shows: []string{"[n1:a n2:b n3:c n4:d n5:e]"},
	},
	{
		name: "the mark of a practice restore",
		only: []*event{crash, newDisks, storeMove},
		write: func(c *cell) {
			c.restoreFrom(c.backUp(), "--practice")
			c.awaitStatus(healthy)
		},
		read: func(r *reader) {
			scope, err := r.api().SettingScope(r.ctx)
			r.note("practice", scope.Practice, err)
		},
		shows: []string{"practice: true"},
	},
	{
		// No client sees these. They are right if each node is in sync, follows the log and has the state of the others.
		name: "a whole copy on each node",
		kinds: []string{
			"record join", "record barrier", "record mark", "record confirm", "record chunk",
			"row mh", "row mj", "row mk", "row rp", "row rq",
			"row ra", "row re", "row rf", "row rg", "row rh", "row ri", "row rk", "row rl", "row rm", "row ro",
			"row rr", "row rt", "row ru", "row rv", "row rw", "row rx", "row ry", "row rz",
		},
		write: func(*cell) {},
		read: func(r *reader) {
			status, err := r.api().Status(r.ctx)
			r.note("status", status.State, err)
			r.err = cmp.Or(err, healthy(status))
		},
		shows: []string{dsv.Healthy},
	},
}

// nameZones gives each node of a running cluster a zone of its own, unless it has one.
func nameZones(c *cell) {
	if len(c.topology().Zones) > 0 {
		return
	}
	files := []string{c.Layout().Topology()}
	for i := range c.Nodes() {
		files = append(files, c.Layout().NodeConfig(c.NodeID(i)))
	}
	for _, file := range files {
		c.appendTo(file, "zones: {a: [n1, k1], b: [n2, k2], c: [n3, k3], d: [n4], e: [n5]}\n")
	}
}
