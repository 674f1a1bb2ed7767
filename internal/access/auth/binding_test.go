package auth

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestBindingsThatAdmitAnyoneAreRefused(t *testing.T) {
	for claims, accepted := range map[string]bool{
		"": false, "ref=refs/heads/main environment=prod": false, "job_workflow_ref=acme/shared/x.yml": false,
		"sub=*": false, "sub=repo:*": false, "sub=repo:acme*": false, "sub=*:ref:refs/heads/main": false,
		"sub=repo:acme/*": true, "sub=repo:acme/shop-*": true, "sub=a": true, "sub=a sub=*": false,
		"repository=acme*": false, "repository=*/shop": false, "repository=/*": false, "repository=acme/*": true,
		"repository_id=12*": false, "repository_id=12 ref=*": true,
		"sub=system:serviceaccount:*": false, "sub=system:serviceaccount:shop:*": true,
		"/kubernetes.io/serviceaccount/name=web": false, "/kubernetes.io/namespace=shop": true,
		"sub=spiffe://example.org/*": false, "sub=spiffe://example.org/shop/*": true,
		"email=bea@example.com": false, "email=*@example.com email_verified=true": true,
		"email=*example.com email_verified=true": false, "email=bea@* email_verified=true": false,
		"cognito:groups=dev": true, "employee=7": false, "!employee=7": true, "!aud=dsv": false, "!/aud=dsv": false,
	} {
		b := dsv.Binding{PolicyItem: Item{Name: "b"}, Issuer: "i", Role: "r", Audiences: []string{"dsv"}, Claims: map[string][]string{}}
		for pair := range strings.FieldsSeq(claims) {
			claim, value, _ := strings.Cut(pair, "=")
			claim, names := strings.CutPrefix(claim, "!") // It is the name claim.
			if names {
				b.NameClaim = claim
			}
			b.Claims[claim] = append(b.Claims[claim], value)
		}
		if _, err := BindingSetting(b); accepted && err != nil || !accepted && err != error(errAdmitsAnyone) {
			t.Errorf("%q: %v", claims, err)
		}
		b.Audiences = nil
		if _, err := BindingSetting(b); err == nil {
			t.Errorf("%q is accepted without an audience", claims)
		}
	}
}

func TestClaimsAreComparedAsWritten(t *testing.T) {
	claims := map[string]any{
		"yes": true, "n": json.Number("1.5"), "list": []any{"a", nil, "b"}, "a.b": "dot",
		"a": map[string]any{"b": "nested", "c/d": "slash"},
	}
	for claim, want := range map[string]string{
		"yes": "true", "n": "1.5", "list": "a b", "a.b": "dot", "/a/b": "nested", "/a/c~1d": "slash", "a": "", "/yes/x": "", "none": "",
	} {
		if got := strings.Join(ClaimValues(claims, claim), " "); got != want {
			t.Errorf("%s is %q, want %q", claim, got, want)
		}
	}
}

func TestLongCallerNamesStayApart(t *testing.T) {
	long := strings.Repeat("ä", MaxName)
	if a, b := shortName(long+"a"), shortName(long+"b"); a == b || !printable(a) {
		t.Errorf("%q and %q", a, b)
	}
}

func TestRulesAddUp(t *testing.T) {
	shop, dev := Prefix{ns: ns(t, "shop")}, Prefix{ns: ns(t, "shop/dev")}
	c := &Caller{ID: "token:1", Name: "ci", Rights: rights(t, "shop=update", "shop/dev=create", "other=create")}
	for name, want := range map[string]bool{"shop/dev": true, "shop/dev/a": true, "shop": false, "shop/devil": false, "other": false} {
		if err := c.AllowNamespace(Create|Update, ns(t, name)); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got := c.Roots(Create|Update, shop); len(got) != 1 || got[0] != shop || c.AllowTree(Create|Update, dev) != nil {
		t.Errorf("the verbs hold below %v", got)
	}
	if got := dsv.AsError(c.Denial(Create|Update, dsv.Path{NS: shop.ns})).Detail; got != "ci (token:1) lacks the right create in namespace shop" {
		t.Error(got)
	}
}
