package rights

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The holders keep a child within its namespace even if the gateway does not, and a tree's list shows what a token may list.
func TestChildrenOfOneNamespaceAndListsOfTrees(t *testing.T) {
	rounds := long.Choose(12, 200)
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c cluster) {
		r := rand.New(rand.NewPCG(3, 3))
		var all []dsv.Path
		for _, ns := range slices.Sorted(slices.Values(append([]string{"a-b"}, namespaces...))) {
			all = append(all, secretsOf(ns)...)
		}
		c.put(all...)
		allowed := 0
		for round := range rounds {
			rules := randomRules(r, auth.AllVerbs)
			parent, _ := c.TokenWith(fmt.Sprint("r", round), rules)
			checkTree(newClient(t, c.checked(), parent), all, 1+r.IntN(4), func(p dsv.Path) bool { return rules.allows(p, "list") })

			ns := all[r.IntN(len(all))].NS
			may := func(p dsv.Path, verb string) bool {
				return dsv.LiesUnder(p.NS.String(), ns.String()) && rules.allows(p, verb)
			}
			child, err := c.gateway.Gateway.Logins.CreateChild(t.Context(), c.gateway.As(parent), dsv.ChildRequest{Namespace: ns})
			if err != nil {
				if slices.ContainsFunc(all, func(p dsv.Path) bool { return may(p, "read") }) {
					t.Fatalf("no child for %s of %v: %v", ns, rules, err)
				}
				continue
			}
			honest, lax := newClient(t, c.checked(), child.Token), newClient(t, c.unchecked(), child.Token)
			checkTree(honest, all, 2, func(p dsv.Path) bool { return may(p, "list") })
			described := auth.CallerWith(read[dsv.Identity](honest, "GET /v1/whoami", all[0]).Rules)
			for _, p := range all {
				want := may(p, "read")
				if want {
					allowed++
				}
				if got := described.VerbsOn(p).Has(auth.Read); got != want {
					t.Errorf("the rules of a child for %s allow to read %v: %v", ns, p, got)
				}
				for _, via := range []client{honest, lax} {
					if w := via.send("GET "+native, p); (w.Code == http.StatusOK) != want {
						t.Errorf("a child for %s reads %v: %d", ns, p, w.Code)
					}
				}
			}
			if t.Failed() {
				t.Fatalf("the rules were %v", rules)
			}
		}
		if allowed == 0 {
			t.Error("no child could read anything")
		}

		child := crypt.Must(c.gateway.Gateway.Logins.CreateChild(t.Context(), c.gateway.Session(), dsv.ChildRequest{Namespace: all[0].NS}))
		lax := newClient(t, c.unchecked(), child.Token)
		if w := lax.send("DELETE "+native, core.Path("b", "K")); w.Code != http.StatusForbidden {
			t.Errorf("a child deletes outside its namespace: %d", w.Code)
		}
		if w := newClient(t, c.checked(), child.Token).send("GET /v1/tokens", all[0]); w.Code != http.StatusForbidden {
			t.Errorf("a child of one namespace observes: %d", w.Code)
		}
	})
}

// checkTree compares the pages of the list of all namespaces with those of the sorted secrets that may be listed.
func checkTree(c client, all []dsv.Path, limit int, mayList func(dsv.Path) bool) {
	var got []string
	for after, more := "", true; more; {
		page := read[dsv.Names](c, fmt.Sprintf("GET /v1/cluster/secrets?limit=%d&after=%s", limit, after), all[0])
		got = append(got, lists.Map(page.Names, func(n dsv.Name) string { return n.Namespace + ":" + n.Key })...)
		after = page.Next
		more = after != ""
		if len(page.Names) > limit || more && after != got[len(got)-1] {
			c.t.Fatalf("a page of at most %d: %+v", limit, page)
		}
	}
	want := lists.FilterMap(all, func(p dsv.Path) (string, bool) { return p.String(), mayList(p) })
	if !slices.Equal(got, want) {
		c.t.Errorf("the list of all namespaces: %v, want %v", got, want)
	}
}
