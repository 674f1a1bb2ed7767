package auth

import (
	"regexp"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
)

func TestRegexpsAgreeWithTheRule(t *testing.T) {
	rules := []string{
		"/", "shop", "shop:db", "shop:db*", "shop:*", "*:db", "shop/*/dev", "sh*/a.b", "*/a.b:d.1",
		"/ except shop/a.b except shop:db except shops:*", "shop except shop/*:db*", "shop except shop/{team}",
	}
	namespaces := []string{"shop", "shops", "x/shop", "shop/a.b", "shop/axb", "shop/a.b/dev", "shop/a/b/dev", "shop/dev"}
	for _, rule := range rules {
		pattern, err := ParsePattern(rule)
		if err != nil {
			t.Fatal(rule, err)
		}
		caller := &Caller{Rights: []RuleSet{NewRuleSet(Rule{pattern, Read})}}
		only, except := pattern.Regexps()
		covers := func(name string) bool {
			matches := func(expression string) bool { return regexp.MustCompile(expression).MatchString(name) }
			return only != "" && matches(only) && !slices.ContainsFunc(except, matches)
		}
		for _, namespace := range namespaces {
			for _, key := range []string{"db", "db-1", "xdb", "d.1", "dx1"} {
				path, _ := dsv.ParsePath(namespace, key)
				if want := caller.VerbsOn(path) == Read; covers(namespace+":"+key) != want {
					t.Errorf("%s covers %s:%s: want %v", rule, namespace, key, want)
				}
				if want := caller.HasAnyIn(Read, path.NS); covers(namespace+":") != want {
					t.Errorf("%s covers a key of %s: want %v", rule, namespace, want)
				}
			}
		}
	}
}
