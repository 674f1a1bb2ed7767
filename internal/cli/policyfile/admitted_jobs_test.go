package policyfile

import (
	"strings"
	"testing"
)

func TestChangeNamesUnexpectedJobs(t *testing.T) {
	shop, main := Values{"acme/shop"}, Values{"main"}
	push := map[string]Values{"event_name": {"push"}}
	for _, c := range []struct {
		spec BindingSpec
		want string
	}{
		{BindingSpec{Repository: shop}, "every branch"},
		{BindingSpec{Repository: shop, Claims: push}, "every branch"},
		{BindingSpec{Project: shop}, "every branch"},
		{BindingSpec{Repository: shop, Branch: main}, "pull_request_target"},
		{BindingSpec{Repository: Values{"123"}, Branch: main, Tag: Values{"v*"}}, "pull_request_target"},
		{BindingSpec{Repository: shop, Branch: main, Claims: push}, ""},
		{BindingSpec{Repository: shop, Tag: Values{"v*"}}, ""},
		{BindingSpec{Repository: shop, Environment: Values{"production"}}, ""},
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
