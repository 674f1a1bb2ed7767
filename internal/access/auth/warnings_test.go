package auth

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func roleWith(t *testing.T, name, rules string) *Role {
	return &Role{Item: Item{Name: name}, Rules: rights(t, strings.Split(rules, "; ")...)[0].rules}
}

func TestWarningsAndLeaks(t *testing.T) {
	const advice = ". If that is not meant, add the exception to that rule too"
	for rules, want := range map[string]string{
		"shop=read,list; shop/prod=list": "rule 2 (shop/prod) has no effect: rules add up, so shop still allows read there. " +
			"To take that away, write 'shop except shop/prod'",
		"shop=read; shop=read":                          "rule 2 (shop) has no effect: other rules allow all that it does",
		"shop:DB=read,list; shop:*=read; shop:D*=list":  "rule 1 (shop:DB) has no effect: other rules allow all that it does",
		"apps=read; apps/{a}=read":                      "rule 2 (apps/{a}) has no effect: other rules allow all that it does",
		"shop/a except shop/*=read":                     "rule 1 (shop/a except shop/*) has no effect: an exception excludes everything that it allows",
		"shop except shop/prod=read; shop/*:DB=read":    "rule 1 excepts shop/prod, but rule 2 (shop/*:DB) allows read there",
		"shop except shop/prod=read; shop/prod=read":    "rule 1 excepts shop/prod, but rule 2 (shop/prod) allows read there",
		"shop except shop/prod=read,list; /=list":       "rule 1 excepts shop/prod, but rule 2 (/) allows list there",
		"shop except shop/prod=read; shop/prod=list":    "",
		"shop except shop/prod=read; shop/prod:CA=read": "",
		"shop=read; shop/dev=read,update":               "",
		"shop=read; shop/dev=read,observe":              "",
		"apps/{a}=read; apps/x=read":                    "",
		"apps except apps/{a}=read":                     "",

		"shop except shop/prod/*=read": "rule 1 excepts shop/prod/*, which is only the namespaces below shop/prod, and still allows " +
			"the keys of shop/prod itself. To take those away too, write 'except shop/prod'",
		"shop except shop/prod/* except shop/prod:*=read": "",
		"shop except shop/*=read":                         "",
		"shop/*/dev except shop/prod/*=read":              "",

		"/ except shop/prod=read": "",

		"a except a/p=read,list; a except a/p=read,update": "",
	} {
		role := roleWith(t, "r", rules)
		got, others := role.Warnings(), role.Leaks()
		if grantsMore := strings.Contains(want, "still allows") || strings.Contains(want, ", but "); grantsMore {
			got, others = others, got
		}
		if strings.TrimSuffix(strings.Join(got, "\n"), advice) != want || len(others) > 0 {
			t.Errorf("%s: %s, and of the other kind %s", rules, got, others)
		}
	}
	got := JointLeaks([]*Role{roleWith(t, "dev", "shop except shop/prod=read"), roleWith(t, "all", "/=read")})
	if len(got) != 1 || got[0] != "in role dev, rule 1 excepts shop/prod, but rule 1 (/) of role all allows read there"+advice {
		t.Error(got)
	}
}

func TestEveryPodLeaks(t *testing.T) {
	open := dsv.Binding{Roles: []string{"r"}, Variables: map[string]string{"ns": NamespaceClaim, "team": "team"}}
	named := open
	named.Claims = map[string][]string{"sub": {"system:serviceaccount:shop:web"}}
	for rules, want := range map[string]string{
		"apps/{ns}=read; apps:{ns}=read": "",
		"apps/{unfilled}=read":           "",
		"apps/{ns}=read; shared=list":    "get list from rule 2 (shared)",
		"apps/{team}=read":               "get read from rule 1",
		"apps except apps/{ns}=read":     "get read from rule 1",
		"apps/{ns}=read,observe":         "get observe from rule 1",
	} {
		roles := []*Role{roleWith(t, "r", rules)}
		got := strings.Join(EveryPodLeaks(open, roles), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %s", rules, got)
		}
		if got := EveryPodLeaks(named, roles); got != nil {
			t.Errorf("%s, for one account: %s", rules, got)
		}
	}
	if got := EveryPodLeaks(open, nil); len(got) != 1 {
		t.Errorf("with unknown roles: %s", got)
	}
}
