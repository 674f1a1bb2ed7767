package policyfile

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestLeaksOfABinding(t *testing.T) {
	shop, production := Values{"acme/shop"}, Values{"production"}
	role := crypt.Must(RoleSpec{Rules: []RuleSpec{{Prefix: "shop", Verbs: Values{"read"}}}}.Item("shop"))
	for _, c := range []struct {
		spec BindingSpec
		want string
	}{
		{BindingSpec{Repository: shop, Branch: Values{"*", `\!main`}}, `another value admits "refs/heads/main"`},
		{BindingSpec{Repository: Values{"acme/*", "acme/!payments"}}, `another value admits "acme/payments"`},
		{BindingSpec{Repository: shop, Environment: Values{"*", "-production"}}, "looks like an exclusion"},
		{BindingSpec{Repository: shop, Branch: Values{"dev", `\!main`}}, ""},
		{BindingSpec{Repository: shop, Environment: production}, "deployment branches"},
		{BindingSpec{Subject: Values{"repo:acme/shop:environment:production"}}, "deployment branches"},
		{BindingSpec{Repository: shop, Environment: production, Branch: Values{"main"}}, ""},
		{BindingSpec{Project: shop, Environment: production}, "environment_protected=true"},
		{BindingSpec{Project: shop, Environment: production, Claims: map[string]Values{"environment_protected": {"true"}}}, ""},
		{BindingSpec{Project: shop, Environment: production, Branch: Values{"main"}}, ""},
		{BindingSpec{Claims: map[string]Values{"job_project_id": {"1"}, "ref": {"main"}}}, "of a fork"},
		{BindingSpec{Project: shop, Claims: map[string]Values{"job_project_id": {"1"}}}, ""},
		{BindingSpec{Group: Values{"staff"}, Vars: map[string]string{"team": "team"}}, "none of its roles has {team}"},
	} {
		c.spec.Role = Values{"shop"}
		wanted := []Item{crypt.Must(c.spec.Item("ci/deploy"))}
		before := []Item{role}
		after := Merge(before, wanted)
		got := strings.Join(Check(Leaks).Added(before, after, wanted), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%v: got %q, want %q", wanted[0].Fields, got, c.want)
		}
		if again := Check(Leaks).Added(after, after, wanted); again != nil {
			t.Errorf("%v: an unchanged binding adds %q", wanted[0].Fields, again)
		}
	}
}
