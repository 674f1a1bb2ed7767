package policyfile

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

const toExport = `
roles:
  all: {rules: [{prefix: /, verbs: [read]}]}
  "shop:own": {rules: [{prefix: shop/dev, verbs: [read, list]}]}
  team: {rules: [{prefix: "teams/{team}", verbs: [read]}]}
issuers:
  github: {}
  k8s: {type: kubernetes, url: "https://k8s.example.com"}
  mesh: {type: spiffe, trust_domain: example.com, jwks_url: "https://example.com/bundle"}
bindings:
  github/deploy: {role: [all, team], vars: {team: actor}, repository: acme/shop, claims: {a: ['\!x', "null", 1.10, true, 0s]}, period: 1h}
  k8s/app: {role: all, service_account: shop/*, ttl: 10m, max_ttl: 2h, max_age: 1h}
`

func itemsIn(t *testing.T, text []byte) []Item {
	t.Helper()
	return fileIn(t, text, auth.Everything).Items
}

func fileIn(t *testing.T, text []byte, prefix auth.Prefix) *File {
	t.Helper()
	name := filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Read(name, prefix)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestAnExportDeletesTheLastOfAKind(t *testing.T) {
	items := itemsIn(t, []byte(toExport))
	shop, _ := auth.ParsePrefix("shop")
	for prefix, want := range map[auth.Prefix]int{auth.Everything: len(items) - 1, shop: 1} {
		text, _, err := Export(nil, prefix)
		if err != nil {
			t.Fatal(err)
		}
		if changes, err := Plan(fileIn(t, text, prefix), items); err != nil || len(changes) != want {
			t.Errorf("%v: got %d changes and %v, want %d deletions from\n%s", prefix, len(changes), err, want, text)
		}
	}
}

func TestAnExportReadsBack(t *testing.T) {
	items := itemsIn(t, []byte(toExport))
	text, _, err := Export(items, auth.Everything)
	if err != nil {
		t.Fatal(err)
	}
	read := byRef(itemsIn(t, text))
	for _, item := range items {
		if !reflect.DeepEqual(read[item.Ref].Value, item.Value) {
			t.Errorf("got %+v, want %+v", read[item.Ref].Value, item.Value)
		}
	}
	shop, _ := auth.ParsePrefix("shop")
	if text, _, err = Export(items, shop); err != nil || len(itemsIn(t, text)) != 1 {
		t.Errorf("a team's export: %v\n%s", err, text)
	}
}

func TestAnExportRevivesAndChangesNothing(t *testing.T) {
	items := itemsIn(t, []byte(toExport))
	items[len(items)-2].DeletedRoles = []string{"all"}
	items[len(items)-1].Orphan = true
	text, notes, err := Export(items, auth.Everything)
	if err != nil || len(notes) != 2 || strings.Contains(string(text), "k8s/app") || !strings.Contains(string(text), "role: [team]") {
		t.Errorf("%v %q\n%s", err, notes, text)
	}
	odd := dsv.Issuer{Kind: dsv.IssuerJWT, Issuer: "https://example.com", DiscoveryURL: "https://example.org/elsewhere"}
	odd.Name = "odd"
	if _, _, err := Export([]Item{issuerItem(odd)}, auth.Everything); err == nil || !strings.Contains(err.Error(), "elsewhere") {
		t.Errorf("got %v for an issuer that no file can express", err)
	}
}
