package transfer

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
)

func TestOtherLoginsOfABindingGainAccess(t *testing.T) {
	logins := func(condition string) map[reader]bool {
		rule := dsv.RuleEffect{Rule: dsv.Rule{Verbs: []string{"read"}}, Effect: dsv.RuleAllows, Detail: condition}
		return readersOf([]dsv.Rights{{Kind: "binding", Name: "k8s/apps", Rules: []dsv.RuleEffect{rule}}})
	}
	for conditions, want := range map[[2]string]int{{"a", "a"}: 0, {"", "a"}: 0, {"a", "b"}: 1, {"a", ""}: 1} {
		if got := addedReaders(logins(conditions[0]), logins(conditions[1])); len(got) != want {
			t.Errorf("%q: %v", conditions, got)
		}
	}
}

func TestKeysThatRulesName(t *testing.T) {
	for pattern, want := range map[string][]string{
		"shop/*/dev except shop/eu":      nil,
		"shop:DB":                        {"DB"},
		"shop except shop:A* except a:B": {"A", "B"},
		"users:{name}":                   {""},
	} {
		if got := keyStemsOf([]string{"", pattern}); !slices.Equal(got, want) {
			t.Errorf("%s: %q", pattern, got)
		}
	}
}
