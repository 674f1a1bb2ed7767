package dsv_test

import (
	"testing"

	"github.com/dsvault/dsv"
)

func TestProtectedCountsInWholeSegments(t *testing.T) {
	p := dsv.Protected{"shop/pay/eu"}.With("shop/pay-x", "shop/pay", "bank", "bank")
	if got := p.String(); got != "bank, shop/pay, shop/pay-x" {
		t.Errorf("the list is %s", got)
	}
	for _, c := range []struct {
		namespace, touching string
		covered             bool
	}{
		{"", "bank, shop/pay, shop/pay-x", false},
		{"shop", "shop/pay, shop/pay-x", false},
		{"shop/pay", "shop/pay", true},
		{"shop/pay/us", "shop/pay", true},
		{"shop/payroll", "", false},
		{"ban", "", false},
	} {
		if p.Covers(c.namespace) != c.covered || p.Touching(c.namespace).String() != c.touching {
			t.Errorf("%q: covered %v, and touched by %v", c.namespace, p.Covers(c.namespace), p.Touching(c.namespace))
		}
	}
	if all := p.With(""); all.String() != "/" || !all.Covers("any") || !all.Covers("") {
		t.Errorf("with the prefix for all, the list is %q", []string(all))
	}
}
