package policyfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/textfile"
)

func read(t *testing.T, text string) (*File, error) {
	dir := t.TempDir()
	for name, text := range map[string]string{"access.yaml": text, "private.json": `{"keys":[{"kty":"EC","d" : "x"}]}`, "none.json": `{"keys":[]}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(filepath.Join(dir, "access.yaml"), auth.Everything)
}

func withBinding(keys string) string {
	return "roles: {r: {rules: [{prefix: a, verbs: read}]}}\nissuers: {github: {}}\nbindings: {github/b: {role: r, " + keys + "}}"
}

func TestShortFormsBecomeClaims(t *testing.T) {
	for keys, want := range map[string]string{
		"repository: a/b, branch: main, tag: v*": "map[ref:[refs/heads/main refs/tags/v*] repository:[a/b]]",
		"repository: 12, environment: prod":      "map[environment:[prod] repository_id:[12]]",
		"project: a/b, tag: [1.10]":              "map[project_path:[a/b] ref:[1.10] ref_type:[tag]]",
		"service_account: shop/*":                "map[sub:[system:serviceaccount:shop:*]]",
		"email: a@b.c, claims: {mfa: true}":      "map[email:[a@b.c] email_verified:[true] mfa:[true]]",
	} {
		f, err := read(t, withBinding(keys))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(f.Items[2].Value.(dsv.Binding).Claims); got != want {
			t.Errorf("%s: %s", keys, got)
		}
	}
}

func TestWrongFilesAreRefused(t *testing.T) {
	for _, tt := range [][2]string{
		{"# nothing", "it is empty"},
		{"roles: {}\n---\nissuers: {}", "line 3: a second YAML document"},
		{"roles: [a]", "line 1: roles: must be a block of keys"},
		{"issuers: {github: {}, github: {}}", "issuers.github: is given twice"},
		{strings.Repeat("#", textfile.MaxSize+1), "larger than"},
		{"roles: {r: {rules: [{verbs: read}]}}", "no prefix"},
		{"issuers: {a: {url: 'http://a'}}", "https://"},
		{"issuers: {a: {type: githup}}", "the type must be"},
		{"issuers: {kubernetes: {}}", "kubectl get"},
		{"issuers: {token: {url: 'https://a'}}", "reserved"},
		{"issuers: {a: {url: a, keys_file: private.json}}", "has a private key"},
		{"issuers: {a: {url: a, keys_file: none.json}}", "no usable key"},
		{"bindings: {a/b: {role: r, subject: s}}", "the file has no issuer a"},
		{withBinding("repository: a/b, brunch: main"), "line 3: bindings.github/b.brunch: is not a known key"},
		{withBinding("repository: a/b, branch: "), "line 3: a value is missing"},
		{withBinding("repository: a/b, branch: []"), "a value is missing"},
		{withBinding("repository: a/b, branch: a*b"), "one * in a value"},
		{withBinding("repository: shop"), "like acme/shop"},
		{withBinding("subject: s, branch: main"), "needs a repository"},
		{withBinding("subject: s, service_account: a/b"), "bound in two ways"},
		{withBinding("subject: s, ttl: 25h"), "between 1s and 24h"},
	} {
		if _, err := read(t, tt[0]); err == nil || !strings.Contains(err.Error(), tt[1]) {
			t.Errorf("%.200s: %v, want %q", tt[0], err, tt[1])
		}
	}
}

func TestANodeCannotPassOneItemOffAsAnother(t *testing.T) {
	listed := dsv.Role{PolicyItem: dsv.PolicyItem{Name: "leaked", ID: auth.IDPrefix("harmless") + "00000000"}}
	if _, err := Items(dsv.Policy{Roles: []dsv.Role{listed}}); err == nil {
		t.Error("the list is believed")
	}
}

func TestADefaultNeverChangesAnIssuer(t *testing.T) {
	const own = "https://127.0.0.1:1"
	for _, tt := range []struct {
		name       string
		last, next IssuerSpec
		want       string
	}{
		{"gitlab", IssuerSpec{URL: own}, IssuerSpec{}, "give the URL"},
		{"prod", IssuerSpec{Type: "kubernetes", URL: own}, IssuerSpec{URL: own}, "give the type"},
		{"prod", IssuerSpec{Type: "kubernetes", URL: own}, IssuerSpec{Type: "oidc", URL: own}, "<nil>"},
		{"gitlab", IssuerSpec{}, IssuerSpec{}, "<nil>"},
		{"gitlab", IssuerSpec{}, IssuerSpec{URL: own}, "<nil>"},
	} {
		_, err := Put(crypt.Must(tt.next.Item(tt.name)), crypt.Must(tt.last.Item(tt.name)))
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
