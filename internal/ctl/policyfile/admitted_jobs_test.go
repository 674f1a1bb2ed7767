package policyfile

import (
	"slices"
	"strings"
	"testing"
)

func TestChangeNamesUnexpectedJobs(t *testing.T) {
	shop, main := Values{"acme/shop"}, Values{"main"}
	production := Values{"production"}
	claim := func(name string, values ...string) map[string]Values { return map[string]Values{name: values} }
	push := claim("event_name", "push")
	for _, c := range []struct {
		spec BindingSpec
		want string
	}{
		{BindingSpec{Repository: shop}, "every branch"},
		{BindingSpec{Repository: shop, Claims: push}, "every branch"},
		{BindingSpec{Project: shop}, "every branch"},
		{BindingSpec{Repository: shop, Branch: main}, ""},
		{BindingSpec{Repository: Values{"123"}, Branch: main, Tag: Values{"v*"}}, ""},
		{BindingSpec{Repository: shop, Branch: main, Claims: push}, ""},
		{BindingSpec{Repository: shop, Tag: Values{"v*"}}, ""},
		{BindingSpec{Repository: shop, Environment: production}, "every branch"},
		{BindingSpec{Repository: shop, Environment: production, Branch: main}, ""},
		{BindingSpec{Repository: shop, Branch: Values{"main", "*"}, Claims: push}, "every branch"},
		{BindingSpec{Claims: claim("repository_owner", "acme")}, "every branch"},
		{BindingSpec{Subject: Values{"repo:acme/shop:*"}}, "every branch"},
		{BindingSpec{Subject: Values{"repo:acme/shop:environment:production"}}, "every branch"},
		{BindingSpec{Subject: Values{"repo:acme/shop:ref:refs/heads/main"}}, ""},
		{BindingSpec{Claims: claim("workflow_ref", "acme/shop/.github/workflows/deploy.yml@*")}, "every branch"},
		{BindingSpec{Claims: claim("workflow_ref", "acme/shop/.github/workflows/deploy.yml@refs/heads/main")}, ""},
		{BindingSpec{Project: shop, Environment: production}, "every branch"},
		{BindingSpec{Project: shop, Environment: production, Claims: claim("environment_protected", "true", "false")}, "every branch"},
		{BindingSpec{Project: shop, Environment: production, Claims: claim("environment_protected", "true")}, ""},
		{BindingSpec{Project: shop, Environment: production, Branch: main}, ""},
		{BindingSpec{Project: shop, Claims: claim("ref_type", "branch")}, "every branch"},
		{BindingSpec{Project: shop, Claims: claim("ref_protected", "false")}, "every branch"},
		{BindingSpec{Project: shop, Claims: claim("/ref_protected", "true")}, ""},
		{BindingSpec{Project: shop, Branch: Values{"*"}}, "every branch"},
		{BindingSpec{Project: shop, Tag: Values{"v*"}}, "anybody who can push"},
		{BindingSpec{Project: shop, Tag: Values{"v*"}, Claims: claim("ref_protected", "true")}, ""},
		{BindingSpec{Claims: claim("namespace_path", "acme")}, "every branch"},
		{BindingSpec{Subject: Values{"project_path:acme/shop:*"}}, "every branch"},
		{BindingSpec{Subject: Values{"project_path:acme/shop:ref_type:branch:ref:main"}}, ""},
		{BindingSpec{Project: shop, Branch: main}, ""},
		{BindingSpec{ServiceAccount: Values{"shop/web"}}, ""},
	} {
		c.spec.Role = Values{"shop"}
		item, err := c.spec.Item("ci/deploy")
		if err != nil {
			t.Fatal(err)
		}
		change, err := Put(item, Item{})
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(change.Admits, c.want) || c.want == "" && change.Admits != "" {
			t.Errorf("%v admits %q, want %q", item.Fields, change.Admits, c.want)
		}
	}
}

func TestAWildcardThatAdmitsNoEventIsRefused(t *testing.T) {
	for event, isRefused := range map[string]bool{"pull_request*": true, "*_comment": true, "*_dispatch": false, "pull_request": false} {
		item, err := BindingSpec{Role: Values{"r"}, Repository: Values{"acme/shop"}, Claims: map[string]Values{"event_name": {event}}}.Item("ci/b")
		if err == nil {
			item, err = item.InCluster("dsv")
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Put(item, Item{}); (err != nil) != isRefused {
			t.Errorf("%s: %v", event, err)
		}
	}
}

func TestGitHubBindingsWithoutEvents(t *testing.T) {
	shop := Values{"acme/shop"}
	var items []Item
	for path, spec := range map[string]Spec{
		"github":         IssuerSpec{},
		"github/subject": BindingSpec{Role: Values{"r"}, Subject: Values{"customized"}},
		"ci/plain":       BindingSpec{Role: Values{"r"}, Repository: shop},
		"ci/wildcard":    BindingSpec{Role: Values{"r"}, Repository: shop, Claims: map[string]Values{"event_name": {"push", "pull_request*"}}},
		"ci/named":       BindingSpec{Role: Values{"r"}, Repository: shop, Claims: map[string]Values{"/event_name": {"push"}}},
		"ci/gitlab":      BindingSpec{Role: Values{"r"}, Project: shop},
	} {
		item, err := spec.Item(path)
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, item)
	}
	if got := sortedSet(GitHubBindingsWithoutEvents(items)); !slices.Equal(got, []string{"ci/plain", "ci/wildcard", "github/subject"}) {
		t.Error(got)
	}
}
