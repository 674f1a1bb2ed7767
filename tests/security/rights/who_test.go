package rights

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestWhoAndExplainAgreeWithTheRules(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		r := rand.New(rand.NewPCG(3, 3))
		rules, clients := map[string]naive{}, map[string]client{}
		for i := range 10 {
			name := fmt.Sprint("r", i)
			rules[name] = randomRules(r, auth.Read|auth.Update|auth.List)
			token, _ := c.TokenWith(name, rules[name])
			clients[name] = newClient(t, c.checked(), token)
		}
		owner := newClient(t, c.checked(), c.Token)
		for _, ns := range namespaces {
			for _, path := range secretsOf(ns) {
				listed := map[string][]string{}
				for _, rights := range read[struct{ Rights []dsv.Rights }](owner, "GET /v1/access/who?namespace=NS&key=KEY", path).Rights {
					listed[rights.Name] = rights.Verbs
				}
				for name, as := range clients {
					want := slices.DeleteFunc([]string{"update", "read", "list"}, func(verb string) bool { return !rules[name].allows(path, verb) })
					own := read[dsv.Rights](as, "GET /v1/access/explain?namespace=NS&key=KEY", path)
					if !slices.Equal(listed[name], want) || !slices.Equal(own.Verbs, want) || len(own.Rules) != len(rules[name]) {
						t.Fatalf("%v on %v: listed with %v, explained as %+v, want %v", rules[name], path, listed[name], own, want)
					}
				}
			}
		}
	})
}

func TestWhoHasPages(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		const tokens = 80
		c.PutRole(dsv.PolicyItem{Name: "many"}, core.Rules(slices.Repeat([]string{"shop=read"}, auth.MaxRules)...))
		for range tokens {
			s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "reader", Roles: []string{"many"}})
			c.Must(err)
			c.gateway.Applied(commitlog.Control, c.Append(commitlog.Control, c.Signed(s)))
		}
		first, next, err := c.gateway.Gateway.Access.WhoCanAccess(t.Context(), c.gateway.Session(), mine, "")
		c.Must(err)
		second, last, err := c.gateway.Gateway.Access.WhoCanAccess(t.Context(), c.gateway.Session(), mine, next)
		c.Must(err)
		ids := map[string]bool{}
		for _, rights := range append(first, second...) {
			ids[rights.ID] = true
		}
		if want := tokens + 2; len(ids) != want || len(first)+len(second) != want || next == "" || last != "" {
			t.Errorf("%d and %d entries with %d ids, and the cursors %q and %q", len(first), len(second), len(ids), next, last)
		}
	})
}
