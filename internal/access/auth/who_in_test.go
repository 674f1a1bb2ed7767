package auth

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestReachOfRulesInATree(t *testing.T) {
	b := &Binding{
		Variables:  []Variable{{Name: "team", Claim: "group"}},
		Conditions: []Condition{{Claim: "group", Values: []string{"a*"}}},
	}
	const none = "none"
	for _, c := range []struct{ pattern, tree, want string }{
		{"/", "shop", ""},
		{"shop", "shop/prod", ""},
		{"shop", "shopping", none},
		{"shop", "", "only shop"},
		{"shop:DB", "shop", "only shop:DB"},
		{"shop:DB", "shop/prod", none},
		{"shop/*/dev", "shop/eu", "only shop/eu/dev"},
		{"shop except shop/prod", "shop", "except shop/prod"},
		{"shop except shop/prod", "shop/dev", ""},
		{"shop except shop/prod", "shop/prod/eu", none},
		{"apps/{team}", "apps", "only apps/{team}"},
		{"{team}", "", "only {team}"},
		{"apps/{team}", "apps/a/x", "if claim group is a"},
		{"apps/{team}", "apps/b", none},
		{"apps/{other}", "apps", none},
		{"apps/{team} except apps/{team}/prod", "apps/a/prod", none},
		{"apps except apps/{team}", "apps/a", "except apps/{team}"},
	} {
		_, got, reaches := reachOf(pattern(t, c.pattern), b, glob{ns: c.tree})
		if !reaches {
			got = none
		}
		if got != c.want {
			t.Errorf("%s in %q: %q, want %q", c.pattern, c.tree, got, c.want)
		}
	}
}

func TestWhoInLeavesOutWhatGrantsNothing(t *testing.T) {
	read := Read.Names()
	binding := func(name, issuer, role string) dsv.Binding {
		return dsv.Binding{PolicyItem: dsv.PolicyItem{Name: name}, Issuer: "ci", IssuerID: issuer, RoleIDs: []string{role}}
	}
	l := Listing{
		Protected: dsv.Protected{"pay"},
		Policy: dsv.Policy{
			Roles:    []dsv.Role{{PolicyItem: dsv.PolicyItem{ID: "r", Name: "dev"}, Rules: []dsv.Rule{{Prefix: "shop", Verbs: read}}}},
			Issuers:  []dsv.Issuer{{PolicyItem: dsv.PolicyItem{ID: "i"}}},
			Bindings: []dsv.Binding{binding("whole", "i", "r"), binding("no-issuer", "old", "r"), binding("no-role", "i", "old")},
		},
		Tokens: []dsv.Token{
			{Name: "with-role", Roles: []string{"dev"}},
			{Name: "lost-role", Roles: []string{"dev"}, DeletedRoles: []string{"dev"}},
			{Name: "expired", Roles: []string{"dev"}, Expires: dsv.TimeOf(1)},
			{Name: "ordinary", Prefixes: []string{"pay"}, Verbs: read},
			{Name: "end-to-end", Prefixes: []string{"pay"}, Verbs: read, EndToEnd: true},
			{Name: "observer", Prefixes: []string{""}, Verbs: Observe.Names()},
			{Name: "backup", Prefixes: []string{""}, Verbs: Backup.Names()},
			{Name: "manager", Prefixes: []string{"pay"}, Verbs: Manage.Names()},
		},
	}
	got := lists.Map(l.WhoCanAccessTree(Everything, time.Now()), func(r dsv.Rights) string { return r.Name })
	if want := []string{"ci/whole", "with-role", "end-to-end", "manager"}; !slices.Equal(got, want) {
		t.Errorf("it lists %v, want %v", got, want)
	}
}
