package audit

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

func TestRecordsInAScope(t *testing.T) {
	records := []*auditpb.Record{
		{Operation: "read", Namespace: "shop", Key: "DB"},
		{Operation: "read", Namespace: "shop", Key: "OTHER"},
		{Operation: "list", Namespace: "shop"},
		{Operation: "read", Namespace: "shop", Summed: true},
		{Operation: "put", Namespace: "shop", Summed: true},
		{Operation: "login"},
	}
	for pattern, want := range map[string]string{
		"/":                   "111111",
		"shop":                "111110",
		"shop:*":              "111110",
		"shop:DB":             "100100",
		"shop except shop:DB": "010100",
		"/ except other":      "111110",
		"/ except shop":       "000000",
		"shop/*":              "000000",
	} {
		scope := ScopeOf(auth.CallerWith([]dsv.Rule{{Prefix: pattern, Verbs: auth.Audit.Names()}}))
		for i, r := range records {
			if newSelector(nil, scope).matches(r) != (want[i] == '1') || scope.All() != (pattern == "/") {
				t.Errorf("%s, %v: want %c", pattern, r, want[i])
			}
		}
	}
}
