package survival

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/format"
)

// value is how an answer shows a value.
func value(text string) string {
	return `"value":"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"`
}

var secretLines = []line{
	{
		name:  "versions, with their history",
		kinds: []string{"record commit", "op CREATE", "op UPDATE", "op PUT", "op KEEP", "row ms", "row mv", "row rs"},
		write: func(c *cell) {
			c.ok(c.api().Create(c.ctx, c.path("K"), secret("one"), nil))
			c.ok(c.api().Update(c.ctx, c.path("K"), secret("two"), nil))
			c.put("K", "three", "three")
			c.ok(c.api().Put(c.ctx, c.path("JSON"), secret(`{"a":1}`), &client.WriteOptions{JSON: true}))
		},
		read:  func(r *reader) { r.secrets(3, "K", "JSON") },
		shows: []string{value("one"), value("two"), value("three"), `"json":true`},
	},
	{
		name: "the history of a namespace, and the plan of its rollback",
		write: func(c *cell) {
			c.put("CHANGED", "one")
			c.put("DELETED", "one")
			c.put("UNTOUCHED", "one")
			last, err := c.api().Put(c.ctx, c.path("LAST"), secret("one"), nil)
			c.ok(last, err)
			c.memo = last.ValidFrom.String()
			c.put("CHANGED", "two")
			c.ok(c.api().Delete(c.ctx, c.path("DELETED"), nil))
		},
		read: func(r *reader) {
			r.get("history?since=" + r.memo)
			plan := client.RawRequest{Method: http.MethodGet, Path: "/v1/ns/" + r.name + "/rollback?at=" + r.memo}
			_, body, err := r.api().Raw(r.ctx, plan)
			// A step needs this option from format.Renew on, to have the same effect as before.
			r.note("rollback", strings.ReplaceAll(string(body), `,"force":true`, ""), err)
		},
		shows: []string{`"key":"CHANGED","action":"updated"`, `"key":"CHANGED","action":"restore"`, `"key":"DELETED","action":"undelete"`},
	},
	{
		name:  "batches and concurrent writes",
		kinds: []string{"record group"},
		write: func(c *cell) {
			errs := make([]error, 8)
			var writers sync.WaitGroup
			for i := range errs {
				ops := []dsv.Op{
					{Kind: dsv.OpCreate, Key: c.path(fmt.Sprint("A", i)).Key, Value: secret(fmt.Sprint("a", i))},
					{Kind: dsv.OpCreate, Key: c.path(fmt.Sprint("B", i)).Key, Value: secret(fmt.Sprint("b", i))},
				}
				writers.Go(func() { _, errs[i] = c.api().Batch(c.ctx, c.ns, ops, nil) })
			}
			writers.Wait()
			for _, err := range errs {
				c.ok(nil, err)
			}
		},
		read:  func(r *reader) { r.get("secrets", "secrets/A0", "secrets/B3", "secrets/A5", "secrets/B7") },
		shows: []string{value("a0"), value("b7")},
	},
	{
		name:   "writes during the event",
		write:  (*cell).count,
		during: (*cell).count,
		read:   (*reader).counted,
		shows:  []string{countedRight},
	},
	{
		name:  "the same under `max_versions`",
		kinds: []string{"row rb"},
		write: func(c *cell) {
			c.ok(c.api().SetLimits(c.ctx, c.ns, dsv.LimitsChange{MaxVersions: new(int64(1))}, nil))
			c.count()
		},
		during: (*cell).count,
		read:   (*reader).counted,
		shows:  []string{countedRight},
	},
	{
		name:  "expiries that a write of the same value has renewed",
		kinds: []string{"op RENEW"},
		level: format.Renew.Since(),
		write: func(c *cell) {
			for _, year := range []int{2090, 2091} {
				o := &client.WriteOptions{Expires: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
				c.ok(c.api().Put(c.ctx, c.path("K"), secret("one"), o))
			}
		},
		read:  func(r *reader) { r.secrets(1, "K") },
		shows: []string{value("one"), "2091-01-01"},
	},
	{
		name:  "labels",
		kinds: []string{"op SET_METADATA", "row ml"},
		write: func(c *cell) {
			labels, err := dsv.LabelsOf(map[string]string{"team": "shop"})
			c.ok(nil, err)
			c.put("K", "one")
			c.ok(c.api().SetMetadata(c.ctx, c.path("K"), dsv.MetadataChange{Labels: labels}, nil))
		},
		read:  func(r *reader) { r.get("secrets/K/metadata", "secrets?label=team%3Dshop") },
		shows: []string{`"team":"shop"`},
	},
	{
		name:  "limits of secrets and namespaces",
		kinds: []string{"op SET_LIMITS", "row ma"},
		write: func(c *cell) {
			c.ok(c.api().SetLimits(c.ctx, c.ns, dsv.LimitsChange{MaxVersions: new(int64(2))}, nil))
			c.put("K", "one", "two", "three")
			own := dsv.LimitsChange{CASRequired: new(true)}
			c.ok(c.api().SetMetadata(c.ctx, c.path("K"), dsv.MetadataChange{LimitsChange: own}, nil))
		},
		read: func(r *reader) {
			r.get("limits")
			r.secrets(3, "K")
		},
		shows: []string{`"max_versions":2`, `"cas_required":true`, `"oldest_version":2`, value("two")},
	},
	{
		name:  "the layers of environments",
		level: format.Inherits.Since(),
		write: func(c *cell) {
			base, err := dsv.ParseNamespace(c.ns.String() + "/base")
			c.ok(nil, err)
			c.put("K", "one")
			c.ok(c.api().SetInherits(c.ctx, base, dsv.InheritsRequest{}, nil))
			c.ok(c.api().SetInherits(c.ctx, c.ns, dsv.InheritsRequest{}, nil))
			c.ok(c.api().SetInherits(c.ctx, c.ns, dsv.InheritsRequest{Inherits: []dsv.Namespace{base}}, nil))
			c.ok(c.api().Put(c.ctx, dsv.Path{NS: base, Key: c.path("SHARED").Key}, dsv.SecretOf([]byte("two")), nil))
		},
		read:  func(r *reader) { r.get("inherits", "environment") },
		shows: []string{`"recorded":true`, `"inherits":[]`, value("one"), value("two")},
	},
	{
		name: "limits that were lifted",
		write: func(c *cell) {
			c.ok(c.api().SetLimits(c.ctx, c.ns, dsv.LimitsChange{MaxVersions: new(int64(1))}, nil))
			c.ok(c.api().SetLimits(c.ctx, c.ns, dsv.LimitsChange{MaxVersions: new(int64(0))}, nil))
		},
		read:  func(r *reader) { r.get("limits") },
		shows: []string{`"limits":{"max_versions":0`},
	},
	{
		name: "locks, and the sync marks of limits",
		write: func(c *cell) {
			c.ok(c.api().SetLimits(c.ctx, c.ns, dsv.LimitsChange{MaxVersions: new(int64(1)), NoDestroy: new(true), SyncMark: "mark"}, nil))
			c.put("K", "one", "two")
		},
		read: func(r *reader) {
			r.get("limits")
			r.secrets(2, "K")
		},
		shows: []string{`"no_destroy":true`, `"sync_mark":"mark"`, value("one")},
	},
	{
		name:  "mounts, also disabled ones",
		kinds: []string{"op SET_MOUNT", "row mo"},
		write: func(c *cell) {
			nested, err := dsv.ParseNamespace(c.name + "/old")
			c.must(err)
			c.ok(c.api().CreateMount(c.ctx, c.ns, dsv.MountChange{}))
			c.put("K", "one")
			c.must(c.api().DeleteMount(c.ctx, c.ns))
			c.ok(c.api().CreateMount(c.ctx, nested, dsv.MountChange{Version: 1, Adopt: true}))
			c.ok(c.api().UpdateMount(c.ctx, nested, dsv.MountChange{Description: new("tuned")}))
		},
		read: func(r *reader) {
			mounts, err := r.api().Mounts(r.ctx, r.name)
			r.note("mounts", mounts, err)
			r.get("mount", "secrets/K")
		},
		shows: []string{`"version":1,"description":"tuned"`, `"adopted":true`, "mount: 404", "secrets/K: 404"},
	},
	{
		name: "a mount's choice of plain values",
		write: func(c *cell) {
			c.ok(c.api().CreateMount(c.ctx, c.ns, dsv.MountChange{PlainValues: new(true)}))
		},
		read:  func(r *reader) { r.get("mount") },
		shows: []string{`"plain_values":true`},
	},
	{
		name:  "expiry",
		kinds: []string{"row mx"},
		write: func(c *cell) {
			c.ok(c.api().Put(c.ctx, c.path("PAST"), secret("one"), &client.WriteOptions{TTL: time.Second}))
			c.ok(c.api().Put(c.ctx, c.path("LATER"), secret("two"), &client.WriteOptions{TTL: 24 * time.Hour}))
		},
		read: func(r *reader) {
			r.get("secrets/PAST")
			r.secrets(1, "PAST", "LATER")
			r.get("secrets?expires_by=2200-01-01T00:00:00Z")
		},
		shows: []string{"secrets/PAST: 404", value("two"), `"expires":"`},
	},
	{
		name:  "due dates",
		kinds: []string{"row md"},
		write: func(c *cell) {
			due := time.Date(2100, 1, 2, 0, 0, 0, 0, time.UTC)
			for _, key := range []string{"WRITTEN", "MOVED", "REMOVED"} {
				c.ok(c.api().Put(c.ctx, c.path(key), secret("one"), &client.WriteOptions{Due: due}))
			}
			c.ok(c.api().SetMetadata(c.ctx, c.path("MOVED"), dsv.MetadataChange{Due: &dsv.Time{Time: due.AddDate(-90, 0, 0)}}, nil))
			c.ok(c.api().SetMetadata(c.ctx, c.path("REMOVED"), dsv.MetadataChange{Due: new(dsv.Time)}, nil))
		},
		read: func(r *reader) {
			r.secrets(1, "WRITTEN", "MOVED", "REMOVED")
			r.get("secrets?expires_by=2200-01-01T00:00:00Z")
		},
		shows: []string{value("one"), `"due":"2100-01-02T`, `"due":"2010-01-02T`},
	},
	{
		name:  "deletions and undeletions",
		kinds: []string{"op DELETE", "op UNDELETE", "op DELETE_VERSIONS", "op UNDELETE_VERSIONS", "row mn"},
		write: func(c *cell) {
			c.put("GONE", "one")
			c.ok(c.api().Delete(c.ctx, c.path("GONE"), nil))
			c.put("BACK", "hidden", "shown", "live")
			c.ok(c.api().Delete(c.ctx, c.path("BACK"), nil))
			c.ok(c.api().Undelete(c.ctx, c.path("BACK"), nil))
			c.ok(c.api().DeleteVersions(c.ctx, c.path("BACK"), []uint64{1, 2}, nil))
			c.ok(c.api().UndeleteVersions(c.ctx, c.path("BACK"), []uint64{2}, nil))
		},
		read:  func(r *reader) { r.secrets(2, "GONE", "BACK") },
		shows: []string{"secrets/GONE: 404", "BACK?version=1: 4", value("shown"), value("live")},
	},
	{
		name:  "destructions and purges",
		kinds: []string{"op DESTROY", "op PURGE", "row rd"},
		write: func(c *cell) {
			for _, key := range []string{"ONE", "ALL", "PURGED"} {
				c.put(key, "old", "new")
			}
			c.ok(c.api().Destroy(c.ctx, c.path("ONE"), []uint64{1}, nil))
			c.ok(c.api().DestroyAll(c.ctx, c.path("ALL"), nil))
			c.ok(c.api().Purge(c.ctx, c.path("PURGED"), nil))
			c.put("PURGED", "anew")
		},
		read:  func(r *reader) { r.secrets(2, "ONE", "ALL", "PURGED") },
		shows: []string{"ONE?version=1: 410", "ALL?version=2: 410", "PURGED?version=2: 404", value("anew")},
	},
	{
		name:  "imports, also unfinished ones",
		kinds: []string{"op IMPORT", "op IMPORT_DESTROYED"},
		write: func(c *cell) {
			year := func(y int) dsv.Time { return dsv.Time{Time: time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC)} }
			past := []dsv.Interval{{From: year(2020), To: year(2021)}}
			add := func(key string, value dsv.Secret, v dsv.ImportedVersion) {
				c.ok(c.api().Import(c.ctx, c.path(key), dsv.Op{Kind: dsv.OpImport, Value: value, Import: &v}, nil))
			}
			add("DONE", dsv.Secret{}, dsv.ImportedVersion{Version: 1, Intervals: past, Destroyed: true})
			add("DONE", secret("two"), dsv.ImportedVersion{Version: 2, Intervals: []dsv.Interval{{From: year(2021)}}, Author: "ada", Last: true})
			add("HALF", secret("one"), dsv.ImportedVersion{Version: 1, Intervals: past})
		},
		read:  func(r *reader) { r.secrets(2, "DONE", "HALF") },
		shows: []string{value("two"), "ada", "2020-01-01", `"importing":true`},
	},
	{
		name:  "copies from another cluster, with their sync marks",
		kinds: []string{"op IMPORT_AMEND"},
		write: func(c *cell) {
			step := func(mark string, value dsv.Secret, v dsv.ImportedVersion) {
				v.Last = true
				op := dsv.Op{Kind: dsv.OpImport, Key: c.path("K").Key, Value: value, Import: &v, SyncMark: mark}
				c.ok(c.api().Batch(c.ctx, c.path("K").NS, []dsv.Op{op}, nil))
			}
			deleted := dsv.Interval{From: dsv.TimeOf(2), To: dsv.TimeOf(3), DeletedBy: "ada"}
			step("first", secret("one"), dsv.ImportedVersion{Version: 1, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}})
			step("second", secret("two"), dsv.ImportedVersion{Version: 2, Intervals: []dsv.Interval{{From: dsv.TimeOf(2)}}})
			step("third", dsv.Secret{}, dsv.ImportedVersion{Version: 2, Amend: true, Intervals: []dsv.Interval{deleted, {From: dsv.TimeOf(4)}}})
		},
		read: func(r *reader) {
			r.secrets(2, "K")
			r.get("secrets?sync_marks=true")
		},
		shows: []string{value("two"), "ada", `"sync_mark":"third"`},
	},
	{
		name: "destroys that a copy has repeated",
		write: func(c *cell) {
			p := c.path("K")
			past := dsv.ImportedVersion{Version: 1, Intervals: []dsv.Interval{{From: dsv.TimeOf(1), To: dsv.TimeOf(2)}}}
			last := dsv.ImportedVersion{Version: 2, Intervals: []dsv.Interval{{From: dsv.TimeOf(2), To: dsv.TimeOf(3)}}, Last: true}
			for _, op := range []dsv.Op{
				{Kind: dsv.OpImport, Key: p.Key, Value: secret("one"), Import: &past, SyncMark: "mark"},
				{Kind: dsv.OpImport, Key: p.Key, Value: secret("two"), Import: &last, SyncMark: "mark"},
				{Kind: dsv.OpDestroy, Key: p.Key, Versions: []uint64{2}, SyncMark: "mark"},
				{Kind: dsv.OpDestroy, Key: p.Key, Versions: []uint64{1}},
			} {
				c.ok(c.api().Batch(c.ctx, p.NS, []dsv.Op{op}, nil))
			}
		},
		read: func(r *reader) {
			r.secrets(2, "K")
			if _, err := r.api().Get(r.ctx, r.path("K"), nil); dsv.CodeOf(err) == dsv.CodeNotFound {
				r.note("K is gone", dsv.AsError(err).Gone, nil)
			}
		},
		shows: []string{`K is gone: "destroyed"`},
	},
	{
		name: "imported marks of a theft",
		write: func(c *cell) {
			v := dsv.ImportedVersion{Version: 1, Last: true, Exposure: dsv.ExposureNear, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
			c.ok(c.api().Import(c.ctx, c.path("K"), dsv.Op{Value: secret("one"), Import: &v}, nil))
		},
		read:  func(r *reader) { r.get("secrets", "secrets/K/versions") },
		shows: []string{`"stolen":true`, `"exposure":"near"`},
	},
	{
		name:  "outcomes and idempotency keys",
		kinds: []string{"row mt", "row mi"},
		write: func(c *cell) {
			written, err := c.api().Create(c.ctx, c.path("K"), secret("one"), &client.WriteOptions{IdempotencyKey: c.name})
			c.ok(nil, err)
			c.memo = written.Operation
		},
		read: func(r *reader) {
			id, err := dsv.ParseTxID(r.memo)
			r.must(err)
			outcome, err := r.api().Operation(r.ctx, id)
			r.note("the outcome", outcome, err)
			again, err := r.api().Create(r.ctx, r.path("K"), secret("one"), &client.WriteOptions{IdempotencyKey: r.name})
			r.note("the same create again", again.Version, err)
		},
		shows: []string{`"state":"committed"`, "the same create again: 1"},
	},
}

// counter is what a client knows that counts up in a secret.
type counter struct {
	tried, promised int
	unknown         map[int]bool // A write that has failed may take effect, even after a later one.
}

const countedRight = "has the last acknowledged value, or a later one"

// count writes the next number. It takes an error for an unknown outcome, and does not end the test.
func (c *cell) count() {
	n := &c.counter
	n.tried++
	_, err := c.api().Put(c.ctx, c.path("COUNT"), secret(strconv.Itoa(n.tried)), nil)
	switch {
	case err != nil && n.unknown == nil:
		n.unknown = map[int]bool{n.tried: true}
	case err != nil:
		n.unknown[n.tried] = true
	case !c.backingUp.Load():
		n.promised = n.tried
	}
}

func (r *reader) counted() {
	found, err := r.api().Get(r.ctx, r.path("COUNT"), nil)
	got, _ := strconv.Atoi(string(found.Value.Reveal()))
	n := r.counter
	if n.promised > 0 && (n.promised <= got && got <= n.tried || n.unknown[got]) {
		r.note("COUNT", countedRight, err)
		return
	}
	r.note("COUNT", fmt.Sprintf("is %d, though %d was acknowledged, and %d tried last", got, n.promised, n.tried), err)
}
