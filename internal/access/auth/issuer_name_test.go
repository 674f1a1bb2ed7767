package auth

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/format"
)

func TestABindingPathHasOneReading(t *testing.T) {
	for _, issuer := range []string{"k8s", "k8s/prod", "team/k8s/prod"} {
		for _, name := range []string{"web", "shop:web", "prod/shop:web"} {
			path := BindingPath(issuer, name)
			if gotIssuer, gotName, ok := CutBindingPath(path); !ok || gotIssuer != issuer || gotName != name {
				t.Errorf("%s is cut into %q and %q", path, gotIssuer, gotName)
			}
		}
	}
}

func TestIssuersWithSlashes(t *testing.T) {
	for _, name := range []string{"/a", "a/", "a//b", "a/../b", "a/b:c", "a/" + strings.Repeat("b", 63)} {
		if checkIssuerName("name", name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	if CheckIssuerAt(format.NestedIssuers.Since()-1, "a/b") == nil || CheckIssuerAt(format.NestedIssuers.Since(), "a/b") != nil {
		t.Error("a slash does not depend on the level")
	}
	if nameLogoutID("a/b", "c") == nameLogoutID("a", "b/c") {
		t.Error("callers of two issuers share a logout")
	}
}
