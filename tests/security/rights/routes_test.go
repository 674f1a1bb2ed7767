package rights

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

const (
	native = "/v1/ns/NS/secrets/KEY"
	batch  = "POST /v1/ns/NS/batch "
	env    = "POST /v1/ns/NS/env?update=true "
)

// secretRoutes has the verbs that each request about one secret needs.
var secretRoutes = []struct{ request, verbs string }{
	{"GET " + native, "read"},
	{"HEAD " + native, "read"},
	{"GET " + native + "/versions", "history"},
	{"GET " + native + "/shards", "history"},
	{"GET " + native + "/metadata", "history"},
	{"POST " + native + ` {"text":"new"}`, "create"},
	{"PUT " + native + ` {"text":"new"}`, "update"},
	{"PUT " + native + `?upsert=true {"text":"newer"}`, "create update"},
	{"DELETE " + native, "delete"},
	{"POST " + native + "/undelete", "undelete"},
	{"POST " + native + `/destroy {"versions":[1]}`, "destroy"},
	{"POST " + native + `/delete-versions {"versions":[1]}`, "delete"},
	{"POST " + native + `/undelete-versions {"versions":[1]}`, "undelete"},
	{"POST " + native + "/purge", "destroy"},
	{"PATCH " + native + `/metadata {"labels":{"a":"b"}}`, "update"},
	{batch + `{"operations":[{"op":"get","key":"KEY"}]}`, "read"},
	{batch + `{"operations":[{"op":"put","key":"KEY","text":"batch"}]}`, "create update"},
	{`POST /v1/ns/other/env {"text":"A=secret(REF)"}`, "read"},
	{"GET /v1/MOUNT/data/FOLDERKEY", "read"},
	{"GET /v1/MOUNT/metadata/FOLDERKEY", "history"},
	{`POST /v1/MOUNT/data/FOLDERKEY {"data":{"a":"b"}}`, "update"},
	{`POST /v1/MOUNT/metadata/FOLDERKEY {"custom_metadata":{"c":"d"}}`, "update"},
	{"DELETE /v1/MOUNT/data/FOLDERKEY", "delete"},
	{`POST /v1/MOUNT/delete/FOLDERKEY {"versions":[1]}`, "delete"},
	{`POST /v1/MOUNT/undelete/FOLDERKEY {"versions":[1]}`, "undelete"},
	{`POST /v1/MOUNT/destroy/FOLDERKEY {"versions":[1]}`, "destroy"},
	{"DELETE /v1/MOUNT/metadata/FOLDERKEY", "destroy"},
}

var namespaces = []string{"a", "a/a", "a/a/b", "a/ab", "a/b", "ab", "ab/a", "b"}

func secretsOf(ns string) []dsv.Path {
	return []dsv.Path{core.Path(ns, "K"), core.Path(ns, "KL"), core.Path(ns, "x")}
}

func TestRandomRulesOnEveryRoute(t *testing.T) {
	rounds := long.Choose(6, 200)
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c cluster) {
		r := rand.New(rand.NewPCG(2, 2))
		var all []dsv.Path
		began := map[string]dsv.Position{}
		for _, ns := range namespaces {
			first, err := c.gateway.Gateway.Watches.Changes(t.Context(), c.gateway.Session(), secretsOf(ns)[0].NS, "", nil)
			c.Must(err)
			began[ns] = first.Position
			all = append(all, secretsOf(ns)...)
		}
		tree, err := c.gateway.Gateway.Watches.WatchTree(t.Context(), c.gateway.Session(), "", "")
		c.Must(err)
		c.put(all...)
		answers := map[bool]int{}
		for round := range rounds {
			rules := randomRules(r, auth.AllVerbs)
			token, _ := c.TokenWith(fmt.Sprint("r", round), rules)
			honest, lax := newClient(t, c.checked(), token), newClient(t, c.unchecked(), token)
			checkLists(honest, rules, all, began)
			checkHistories(honest, rules)
			checkTreeWatch(honest, rules, all, tree.Cursor)
			for _, route := range secretRoutes {
				for i, via := range []client{lax, honest, honest} {
					isLax := i == 0
					path := all[r.IntN(len(all))]
					want := rules.allows(path, strings.Fields(route.verbs)...)
					isPutOfVault := strings.HasPrefix(route.request, "POST /v1/MOUNT/data")
					if isLax && isPutOfVault { // Such a gateway believes that the caller may also create.
						want = rules.allows(path, "create", "update")
					}
					if isLax && strings.HasPrefix(route.request, "PUT") { // It also reads the old value, to compare it.
						want = want && rules.allows(path, "read")
					}
					w := via.send(route.request, path)
					if got := w.Code != http.StatusForbidden; got != want {
						t.Errorf("%s for %v, unchecked %v: %d %s", route.request, path, isLax, w.Code, w.Body)
					}
					if answers[want]++; want && !strings.HasPrefix(route.request, "GET") {
						c.put(path)
					}
				}
			}
			if t.Failed() {
				t.Fatalf("the rules were %v", rules)
			}
		}
		if answers[true] < answers[false]/10 || answers[false] < answers[true]/10 {
			t.Errorf("the rules are lopsided: %v", answers)
		}
	})
}

// checkTreeWatch compares the changes of all namespaces since a cursor from before the first write.
func checkTreeWatch(c client, rules naive, all []dsv.Path, cursor string) {
	answer := read[dsv.TreeChanges](c, "GET /v1/ns/watch?cursor="+cursor, all[0])
	got := lists.Map(answer.Changes, func(n dsv.Name) string { return n.Namespace + ":" + n.Key })
	want := lists.FilterMap(all, func(p dsv.Path) (string, bool) { return p.String(), rules.allows(p, "watch") })
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		c.t.Errorf("the watch of all namespaces: %v, want %v", got, want)
	}
}

// checkHistories compares the keys whose past a caller learns, in each answer about a whole namespace.
func checkHistories(c client, rules naive) {
	for _, ns := range namespaces {
		in := secretsOf(ns)[0]
		entries := read[dsv.NamespaceHistory](c, "GET /v1/ns/NS/history?limit=1000", in).Entries
		steps := read[dsv.RollbackPlan](c, "GET /v1/ns/NS/rollback?at=1999-01-01T00:00:00Z", in).Steps
		names := read[dsv.Names](c, "GET /v1/ns/NS/secrets?last_change=true&history=true", in).Names
		for _, p := range secretsOf(ns) {
			key := p.Key.String()
			var step dsv.RollbackStep
			if i := slices.IndexFunc(steps, func(s dsv.RollbackStep) bool { return s.Key == key }); i >= 0 {
				step = steps[i]
			}
			inHistory := slices.ContainsFunc(entries, func(e dsv.HistoryEntry) bool {
				return slices.ContainsFunc(e.Changes, func(c dsv.KeyChange) bool { return c.Key == key })
			})
			inList := slices.ContainsFunc(names, func(n dsv.Name) bool { return n.Key == key && n.LastChange.Author != "" })
			withVersions := slices.ContainsFunc(names, func(n dsv.Name) bool { return n.Key == key && (n.History != nil || n.Metadata != nil) })
			if want := rules.allows(p, "list", "history"); inHistory != want || inList != want || withVersions != want || (step.Current != 0) != want {
				c.t.Errorf("the past of %v: in the history %v, in the list %v, step %+v, want %v", p, inHistory, inList, step, want)
			}
			if step.Key != "" && !rules.allows(p, "list") || (step.Op != nil) != rules.allows(p, "list", "history", "delete") {
				c.t.Errorf("the rollback of %v: %+v", p, step)
			}
		}
	}
}

// checkLists compares all that names several secrets. Pages have one entry, so that each gets a cursor.
func checkLists(c client, rules naive, all []dsv.Path, began map[string]dsv.Position) {
	same := func(what string, got, want []string) {
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			c.t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	keysWith := func(ns, verb string) []string {
		return lists.FilterMap(secretsOf(ns), func(p dsv.Path) (string, bool) { return p.Key.String(), rules.allows(p, verb) })
	}
	keysOf := func(names []dsv.Name) []string { return lists.Map(names, func(n dsv.Name) string { return n.Key }) }
	type vaultList struct {
		Data struct {
			Keys    []string
			KeyInfo map[string]map[string]any `json:"key_info"`
		}
	}

	var listable []string
	for _, ns := range namespaces {
		in := secretsOf(ns)[0]
		want := keysWith(ns, "list")
		if len(want) > 0 {
			listable = append(listable, ns)
		}
		same("the list of "+ns, pages(c.t, func(after string) ([]string, string) {
			page := read[dsv.Names](c, "GET /v1/ns/NS/secrets?limit=1&after="+after, in)
			return keysOf(page.Names), page.Next
		}), want)
		changes := read[dsv.Changes](c, "GET /v1/ns/NS/watch?from="+began[ns].String(), in)
		same("the watch of "+ns, keysOf(changes.Changes), keysWith(ns, "watch"))

		var below, children []string
		for _, p := range all {
			if rest, ok := strings.CutPrefix(p.NS.String()+"/"+p.Key.String(), ns+"/"); ok && rules.allows(p, "list") {
				below = append(below, rest)
				children = append(children, strings.SplitAfter(rest, "/")[0])
			}
		}
		slices.Sort(children)
		same("Vault's list of "+ns, read[vaultList](c, "LIST /v1/MOUNT/metadata/FOLDER", in).Data.Keys, slices.Compact(children))
		same("Vault's scan of "+ns, read[vaultList](c, "SCAN /v1/MOUNT/metadata/FOLDER", in).Data.Keys, below)
		for key, details := range read[vaultList](c, "LIST /v1/MOUNT/detailed-metadata/FOLDER", in).Data.KeyInfo {
			if !slices.Contains(children, key) || len(details) > 0 != slices.Contains(keysWith(ns, "history"), key) {
				c.t.Errorf("the details of %s in %s: %v", key, ns, details)
			}
		}
	}
	same("the namespaces", pages(c.t, func(after string) ([]string, string) {
		page := read[dsv.Namespaces](c, "GET /v1/ns?limit=1&after="+after, all[0])
		return page.Namespaces, page.Next
	}), listable)
}

// pages returns the names of all pages. A cursor must be the last name of its page, and be followed by another.
func pages(t *testing.T, page func(after string) (names []string, next string)) (all []string) {
	for after := ""; ; {
		names, next := page(after)
		all = append(all, names...)
		if after != "" && len(names) == 0 || next != "" && !slices.Equal(names, []string{next}) {
			t.Fatalf("the page after %q has %v, and the cursor %q", after, names, next)
		}
		if after = next; next == "" {
			return all
		}
	}
}
