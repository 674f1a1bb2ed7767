package policyfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestValuesThatMeanSomethingElseAreRefused(t *testing.T) {
	for keys, want := range map[string]string{
		`repository: a/b, branch: ['release/*', '!release/test']`: "does not exclude anything",
		`repository: ['a/*', '!a/b']`:                             "does not exclude anything",
		`group: [staff, '!interns']`:                              "does not exclude anything",
		`subject: s, claims: {ref: '!main'}`:                      "does not exclude anything",
		`subject: s, claims: {'ref!': main}`:                      "NAME=VALUE is the only supported test",
		`repository: a/b, tag: 'v[0-9]*'`:                         "is not read as a glob",
		`repository: a/b, branch: '^main$'`:                       "or a regular expression",
		`repository: a/b, branch: 'main,dev'`:                     "not as a list",
		`repository: a/b, branch: 'main|dev'`:                     "not as a list",
		`repository: a/b, branch: refs/heads/main`:                "give the name alone",
		`repository: a/b, branch: '${{ github.ref_name }}'`:       "nothing has filled in",
		`repository: 'https://github.com/a/b'`:                    "is a URL",
		`project: a/b.git`:                                        "is a URL",
		`service_account: '*/web'`:                                "--var namespace=",
		`service_account: 'shop/web/x'`:                           "is not a service account",
		`email: '@example.com'`:                                   "is not an email address",
		`group: g, email: '*example.com'`:                         "is not an email address",
		`subject: s, audience: '*'`:                               "cannot have a wildcard",
		`vars: {namespace: kubernetes.io/namespace}`:              "begins with a slash",
		`vars: {namespace: /kubernetes.io/pod/name}`:              "would admit strangers",
	} {
		if _, err := read(t, withBinding(keys)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", keys, err, want)
		}
	}
}

func TestValuesThatMayBeMeantAreKept(t *testing.T) {
	for _, tt := range []struct{ keys, claims, warning string }{
		{`group: 'Sales, EMEA'`, "groups:[Sales, EMEA]", "not as a list"},
		{`subject: 'repo:a/b:.*'`, "sub:[repo:a/b:.*]", "or a regular expression"},
		{`subject: s, environment: 'prod?'`, "environment:[prod?]", "is not read as a glob"},
		{`group: 'CN=Sales,OU=EMEA'`, "groups:[CN=Sales,OU=EMEA]", ""},
		{`group: '\!admins'`, "groups:[!admins]", ""},
		{`group: 'CORP\dev'`, `groups:[CORP\dev]`, ""},
		{`subject: 'auth0|123'`, "sub:[auth0|123]", ""},
		{`repository: a/b.js, tag: 'v1.2+*', branch: 'fix/#1_x@y'`, "refs/tags/v1.2+*", ""},
		{`email: "o'neil+dsv@Example.com"`, "o'neil+dsv@Example.com", ""},
		{`vars: {namespace: /kubernetes.io/namespace}`, "map[]", ""},
	} {
		f, err := read(t, withBinding(tt.keys))
		if err != nil {
			t.Errorf("%s: %v", tt.keys, err)
			continue
		}
		claims, warnings := fmt.Sprint(f.Items[2].Value.(dsv.Binding).Claims), strings.Join(f.Items[2].Warnings, "\n")
		if !strings.Contains(claims, tt.claims) || !strings.Contains(warnings, tt.warning) || tt.warning == "" && warnings != "" {
			t.Errorf("%s gives %s and the warnings %q", tt.keys, claims, warnings)
		}
	}
}

// cluster returns the items that a node lists for roles with one prefix each, an issuer, and the binding github/b.
func cluster(b dsv.Binding, prefixes map[string]string) []Item {
	id := func(path string) string { return auth.IDPrefix(path) + "00000000" }
	issuer := crypt.Must(IssuerSpec{}.Item("github")).Value.(dsv.Issuer)
	issuer.ID = id("github")
	b.PolicyItem = dsv.PolicyItem{Name: "b", ID: id("github/b")}
	b.Issuer = issuer.Name
	b.IssuerID = issuer.ID
	b.RoleIDs = lists.Map(b.Roles, id)
	b.Audiences = []string{"dsv"}
	policy := dsv.Policy{Issuers: []dsv.Issuer{issuer}, Bindings: []dsv.Binding{b}}
	for name, prefix := range prefixes {
		rules := []dsv.Rule{{Prefix: prefix, Verbs: []string{"read"}}}
		policy.Roles = append(policy.Roles, dsv.Role{PolicyItem: dsv.PolicyItem{Name: name, ID: id(name)}, Rules: rules})
	}
	return crypt.Must(Items(policy))
}

func TestAStoredExclusionIsKeptAndNamed(t *testing.T) {
	claims := map[string][]string{"repository": {"a/b"}, "ref": {"refs/heads/!test", "refs/heads/*"}}
	items := cluster(dsv.Binding{Roles: []string{"r"}, Claims: claims}, map[string]string{"r": "a"})
	if _, err := items[2].Setting(items[2]); err != nil || len(items[2].Warnings) != 1 {
		t.Errorf("the log says %v, and the warnings are %q", err, items[2].Warnings)
	}
}

func TestPlansForABindingWithSeveralRoles(t *testing.T) {
	const file = "roles: {r: {rules: [{prefix: a, verbs: read}]}, s: {rules: [{prefix: b, verbs: read}]}}\n" +
		"issuers: {github: {}}\nbindings: {github/b: {role: [s, r], subject: bea}}"
	for _, tt := range []struct {
		subject  string
		prefixes map[string]string
		want     string
	}{
		{"bea", map[string]string{"r": "a", "s": "b"}, ""},
		{"bea", map[string]string{"r": "x", "s": "y"}, "update r, update s"},
		{"bea", map[string]string{"r": "a"}, "delete github/b, create s, create github/b"},
		{"carl", map[string]string{"r": "a", "s": "y"}, "delete github/b, update s, create github/b"},
	} {
		b := dsv.Binding{Roles: []string{"r", "s"}, Claims: map[string][]string{"sub": {tt.subject}}}
		changes := crypt.Must(Plan(crypt.Must(read(t, file)), cluster(b, tt.prefixes)))
		if got := strings.Join(lists.Map(changes, func(c Change) string { return c.Action + " " + c.Path }), ", "); got != tt.want {
			t.Errorf("%v: %s, want %s", tt, got, tt.want)
		}
	}
}
