package vaultpolicy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readBack returns the items of a result as dsvctl access apply reads them.
func readBack(t *testing.T, result *Result) map[string]any {
	text, err := result.File.Encode()
	check(t, err)
	name := filepath.Join(t.TempDir(), "access.yaml")
	check(t, os.WriteFile(name, text, 0o600))
	file, err := policyfile.Read(name, auth.Everything)
	check(t, err)
	items := map[string]any{}
	for _, item := range file.Items {
		items[item.Ref.String()] = item.Value
	}
	return items
}

func allow(path, capabilities string, more ...string) string {
	list := strings.ReplaceAll(capabilities, " ", `", "`)
	return fmt.Sprintf("path %q {\ncapabilities = [\"%s\"]\n%s\n}\n", path, list, strings.Join(more, "\n"))
}

func translate(t *testing.T, options Options, policies map[string]string) *Result {
	source := &Source{Policies: map[string]Policy{}, Mounts: []Mount{{Path: "s", Version: 2}, {Path: "old/kv/", Version: 1}}}
	for name, text := range policies {
		policy, err := Parse([]byte(text))
		check(t, err)
		source.Policies[name] = policy
	}
	result, err := Translate(source, options)
	check(t, err)
	readBack(t, result)
	return result
}

func wantRules(t *testing.T, result *Result, role, want string) {
	t.Helper()
	var rules []string
	for _, rule := range result.File.Roles[role].Rules {
		rules = append(rules, rule.Prefix+"="+strings.Join(rule.Verbs, ","))
	}
	if got := strings.Join(rules, "; "); got != want {
		t.Errorf("role %s:\n got %s\nwant %s", role, got, want)
	}
}

func wantReport(t *testing.T, result *Result, texts ...string) {
	t.Helper()
	var report strings.Builder
	result.Print(&report)
	for _, text := range texts {
		if !strings.Contains(report.String(), text) {
			t.Errorf("the report lacks %q:\n%s", text, &report)
		}
	}
}

func TestRulesOfAPolicy(t *testing.T) {
	all := allow("s/data/*", "read")
	for _, c := range []struct{ policy, rules, excesses, report string }{
		{allow("s/data/a/b", "read"), "s/a:b=read", "read", ""},
		{allow("/s/data/a/*", "create update"), "s/a=create,update", "update", ""},
		{allow("s/data/b*", "create"), "s/b*=create; s:b*=create", "create", ""},
		{allow("s/+/+/db", "read"), "s/*:db=read,history", "read", ""},
		{allow("s/metadata/a", "list"), "s/a:*=list", "list", ""},
		{allow("old/kv/data/x", "delete"), "old/kv/data:x=delete", "", ""},
		{allow("s/data/x", "delete") + allow("s/delete/x", "update"), "s:x=delete", "", ""},
		{allow("s/data/x", "delete") + allow("s/destroy/x", "update"), "s:x=delete,destroy", "delete destroy", ""},
		{allow("*", "read"), "old/kv=read; s=read,history", "read", ""},
		{`{"path": {"old/kv/a": {"policy": "read"}}}`, "old/kv/a:*=list; old/kv:a=read", "list read", ""},
		{allow("s/data/a except b/{c}", "read"), "s/a%20except%20b:%7Bc%7D=read", "read", ""},
		{allow("s/data/*/db", "read"), "s/%2A:db=read", "read", "has a * before its end"},
		{all + allow("s/data/a/*", "deny read") + allow("s/data/a/ca", "read"), "s except s/a=read; s/a:ca=read", "read", ""},
		{all + allow("s/data/a", "patch"), "s except s:a=read", "read", "patching in s:a"},
		{all + allow("s/data/a", "read", `min_wrapping_ttl = "1s"`), "s except s:a=read", "read", "has min_wrapping_ttl"},
		{all + allow("s/data/*", "list", `required_parameters = ["version"]`), "", "", "no role"},
		{allow("s/data/a", "read", `expiration = "2999-01-01T00:00:00Z"`), "", "", "has an expiration"},
		{all + allow("s/data/u-{{identity.entity.id}}/*", "update"), "s except s/u-*=read", "read", "template without a variable"},
		{all + allow("s/data/t/{{identity.entity.id}}/key", "deny"), "s except s/t/*:key=read", "read", ""},
		{all + allow("s/data/t/{{identity.entity.name}}/key", "deny"), "s except s/t/*=read", "read", ""},
		{all + allow("s/data/t/{{identity.entity.name}}", "deny"), "s except s/t/* except s/t:*=read", "read", ""},
		{all + allow("${mount}/data/a", "deny"), "s except s:a=read", "read", ""},
		{allow("s/app/*", "read"), "", "", "s is of KV version 2"},
		{allow("transit/encrypt/a", "update"), "", "", `in no KV mount: "transit/encrypt/a"`},
	} {
		result := translate(t, Options{}, map[string]string{"p": c.policy})
		wantRules(t, result, "p", c.rules)
		wantReport(t, result, c.report)
		if got := strings.Join(result.Kinds(), " "); got != c.excesses {
			t.Errorf("%s has the excesses %q, want %q", c.policy, got, c.excesses)
		}
	}
}

func TestTheReportNamesADifferenceOnlyWhereItIs(t *testing.T) {
	lists := allow("s/metadata/*", "list")
	for _, c := range []struct{ finding, with, without string }{
		{"is narrowed to today's KV mounts (s, old/kv)", allow("*", "read"), allow("*", "deny")},
		{"is narrowed", allow("s*", "read"), allow("s/*", "read")},
		{"is narrowed", allow("old/+/a", "read"), allow("old/kv/+", "read")},
		{"s/a also takes PATCH", allow("s/data/a/*", "read update"), allow("s/data/a/*", "read update patch")},
		{"PATCH", allow("s/*", "read update"), allow("old/kv/*", "read update") + allow("s/*", "update")},
		{"s/config may also be read", allow("s/data/a", "read"), allow("s/data/a/*", "read")},
		{"s/config may also be read", lists, lists + allow("s/config", "read")},
		{"s/config may also be written", allow("s/data/*", "update"), allow("s/*", "update")},
		{`private" forbids a list in Vault`, lists + allow("s/metadata/+/private", "deny"), lists + allow("s/metadata/a/private", "deny")},
		{"listing details in s works only", allow("s/*", "list"), allow("s/*", "list read")},
		{"forbids a list", allow("s/*", "read") + lists, allow("s/*", "list") + allow("s/metadata/a*", "deny")},
		{"may list a folder in Vault", lists + allow("s/metadata/a/*", "deny"), lists + allow("s/metadata/a*", "deny")},
	} {
		wantReport(t, translate(t, Options{}, map[string]string{"p": c.with}), c.finding)
		if report := translate(t, Options{}, map[string]string{"p": c.without}).Report; strings.Contains(fmt.Sprint(report), c.finding) {
			t.Errorf("%s has the finding %q: %v", c.without, c.finding, report)
		}
	}
}

func TestANameAddsNoLineToTheReport(t *testing.T) {
	report := Report{Tokens: []Finding{{About: "a\n  dsvctl b", Detail: "c\nd"}}}
	var out strings.Builder
	report.Print(&out)
	if strings.Count(out.String(), "\n") != 2 {
		t.Errorf("one finding is printed as %q", out.String())
	}
}

func TestDeepPoliciesAreRefused(t *testing.T) {
	deep := strings.Repeat("[", 900_000)
	for _, text := range []string{"a = " + deep, strings.Repeat("a {", 300_000), `{"a": ` + deep, "a = <<E\r\n\"\r\nE\r\nb = " + deep} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), "nested more than") {
			t.Errorf("%.30q: %v", text, err)
		}
	}
	brackets := deep[:2*maxDepth]
	_, err := Parse([]byte("# " + brackets + "\n" + allow(brackets, "read")))
	check(t, err)
}

func TestPoliciesThatRestrictEachOtherBecomeOneRole(t *testing.T) {
	result := translate(t, Options{Sets: [][]string{{"ALL", "no prod"}, {"all", "old"}}}, map[string]string{
		"all":         allow("s/data/*", "read"),
		"no prod":     allow("s/data/prod/*", "deny"),
		"old":         allow("old/kv/*", "read"),
		"all.no-prod": allow("s/data/x", "read"),
	})
	wantRules(t, result, "all.no-prod", "s:x=read")
	wantRules(t, result, "all.no-prod-2", "s except s/prod=read")
	wantReport(t, result, "give its tokens --role all.no-prod-2\n", "give its tokens --role all --role old\n")
	if len(result.Omitted) > 0 {
		t.Errorf("all has come, but the report says %v", result.Omitted)
	}
}

func TestAnExcessThatOnlyASetHas(t *testing.T) {
	result := translate(t, Options{Sets: [][]string{{"all", "keep"}}}, map[string]string{
		"all":  allow("s/*", "update delete"),
		"keep": allow("s/metadata/*", "deny"),
	})
	wantReport(t, result, Excesses["destroy"]+"\n  role all.keep: s\n")
}

func TestLimitsOfRolesNeverGrantMore(t *testing.T) {
	policy := allow("s/data/*", "read")
	for i := range auth.MaxRules + 1 {
		policy += allow(fmt.Sprintf("s/data/k%02d", i), "create")
	}
	result := translate(t, Options{}, map[string]string{"p": policy})
	wantRules(t, result, "p-2", "s:k64=create")
	wantReport(t, result, "it is the role p with p-2", "does not grant read: that would take more than 32 exceptions")
}

func TestMalformedPolicies(t *testing.T) {
	for text, want := range map[string]string{
		"\n" + allow("a", "write"):                 `line 2: path "a": the capability "write" is unknown`,
		allow("a", "read", "only_on = 1"):          `the key "only_on" is unknown`,
		allow("a", "read", `"capabilities" = []`):  "has capabilities twice",
		allow("a/+*", "read"):                      "+*",
		`path "a" { capabilities = "read" }`:       "must be a list",
		`path "a" { capabilities = ["read"]`:       "not valid HCL",
		`path "\400" {}`:                           "not valid HCL",
		"# a\rpath \"a\" {}":                       "carriage return",
		`listener "tcp" {}`:                        `found "listener"`,
		`{"path": {"a": {"policy": "read"}} "b"}`:  "not valid JSON",
		strings.Repeat(`path "a" {} `, maxPaths+1): "the limit is 2000",
		allow("a", "read") + `path "b"`:            "not valid HCL",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %s", text, err, want)
		}
	}
}

// Each policy that is read gives a file that dsvctl access apply takes.
func FuzzPolicy(f *testing.F) {
	f.Add(allow("s/+/a*", "read list") + allow("s/data/a/{{x}}", "deny"))
	f.Add(`{"path": {"*": {"policy": "write"}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Parse([]byte(text)); err == nil {
			translate(t, Options{}, map[string]string{"p": text})
		}
	})
}
