package auth

import (
	"strings"
	"testing"
)

func roleWith(t *testing.T, name, rules string) *Role {
	return &Role{Item: Item{Name: name}, Rules: rights(t, strings.Split(rules, "; ")...)[0].rules}
}

func TestWarnings(t *testing.T) {
	for rules, want := range map[string]string{
		"shop=read,list; shop/prod=list": "rule 2 (shop/prod) has no effect: rules add up, so shop still allows read there. " +
			"To take that away, write 'shop except shop/prod'",
		"shop=read; shop=read":                          "rule 2 (shop) has no effect: other rules allow all that it does",
		"shop:DB=read,list; shop:*=read; shop:D*=list":  "rule 1 (shop:DB) has no effect: other rules allow all that it does",
		"apps=read; apps/{a}=read":                      "rule 2 (apps/{a}) has no effect: other rules allow all that it does",
		"shop/a except shop/*=read":                     "rule 1 (shop/a except shop/*) has no effect: an exception leaves nothing of it",
		"shop except shop/prod=read; shop/*:DB=read":    "rule 1 excepts shop/prod, but rule 2 (shop/*:DB) allows read there",
		"shop except shop/prod=read; shop/prod=read":    "rule 1 excepts shop/prod, but rule 2 (shop/prod) allows read there",
		"shop except shop/prod=read,list; /=list":       "rule 1 excepts shop/prod, but rule 2 (/) allows list there",
		"shop except shop/prod=read; shop/prod=list":    "",
		"shop except shop/prod=read; shop/prod:CA=read": "",
		"shop=read; shop/dev=read,update":               "",
		"shop=read; shop/dev=read,observe":              "",
		"apps/{a}=read; apps/x=read":                    "",
		"apps except apps/{a}=read":                     "",

		"a except a/p=read,list; a except a/p=read,update": "",
	} {
		if got := strings.Join(roleWith(t, "r", rules).Warnings(), "\n"); got != want {
			t.Errorf("%s: %s", rules, got)
		}
	}
	got := JointWarnings([]*Role{roleWith(t, "dev", "shop except shop/prod=read"), roleWith(t, "all", "/=read")})
	if len(got) != 1 || got[0] != "in role dev, rule 1 excepts shop/prod, but rule 1 (/) of role all allows read there" {
		t.Error(got)
	}
}
