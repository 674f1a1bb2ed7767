package auth

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func pattern(t testing.TB, text string) Pattern {
	t.Helper()
	p, err := ParsePattern(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

// rights returns one role's rules, each given as PATTERN=VERB,….
func rights(t testing.TB, texts ...string) []RuleSet {
	t.Helper()
	var rules []Rule
	for _, text := range texts {
		where, names, _ := strings.Cut(text, "=")
		verbs, err := ParseVerbs(strings.Split(names, ","))
		if err != nil {
			t.Fatal(err)
		}
		rules = append(rules, Rule{pattern(t, where), verbs})
	}
	return []RuleSet{NewRuleSet(rules...).indexed()}
}

func secret(t testing.TB, text string) dsv.Path {
	t.Helper()
	ns, key, _ := strings.Cut(text, ":")
	path, err := dsv.ParsePath(ns, key)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPatternsCover(t *testing.T) {
	values := map[string]string{"team": "a", "dotted": ".a", "deep": "a/b", "star": "*", "dots": "..", "long": strings.Repeat("a", 64)}
	for _, c := range []struct{ pattern, covers, not string }{
		{"/", "a:K a/b:K", ""},
		{"shop", "shop:K shop/a/b:K", "shops:K a/shop:K"},
		{"shop:DB", "shop:DB", "shop:DB2 shop:db shop/a:DB shop/DB:K"},
		{"shop:db-*", "shop:db- shop:db-1", "shop:db shop/a:db-1"},
		{"shop:*", "shop:K", "shop/a:K"},
		{"shop/*", "shop/a:K shop/a/b:K", "shop:K"},
		{"shop/*/dev", "shop/a/dev:K shop/a/dev/b:K", "shop/dev:K shop/a/b/dev:K shop/a/devil:K"},
		{"sh*:K", "sh:K shop:K", "shop/a:K"},
		{"shop except shop/prod except shop:DB", "shop:K shop/production:K shop/a:DB", "shop/prod:K shop/prod/a:K shop:DB"},
		{"/ except */prod", "a:K a/b/prod:K", "a/prod:K"},
		{"apps/{team}", "apps/a:K apps/a/b:K", "apps/b:K apps:K"},
		{"apps:{dotted}", "apps:%2Ea", "apps:a"},
		{"apps except apps/{team}", "apps/b:K", "apps/a:K"},
		{"apps except apps/{unknown}", "", "apps:K apps/b:K"},
		{"apps/{deep}", "", "apps/a/b:K"},
		{"apps/{star}", "", "apps/a:K"},
		{"apps except apps/{dots}", "", "apps:K"},
		{"apps except apps/{long}", "", "apps:K"},
	} {
		caller := &Caller{Rights: []RuleSet{rights(t, c.pattern+"=read")[0].Fill(values)}}
		plain := &Caller{Rights: []RuleSet{NewRuleSet(Rule{pattern(t, c.pattern), Read}).Fill(values)}} // It has no index.
		for want, list := range map[bool]string{true: c.covers, false: c.not} {
			for _, name := range strings.Fields(list) {
				path := secret(t, name)
				if (plain.VerbsOn(path) == Read) != want || (caller.VerbsOn(path) == Read) != want {
					t.Errorf("%s covers %s: want %v", c.pattern, name, want)
				}
			}
		}
	}
}

func TestPatternsWithinAPrefix(t *testing.T) {
	shop := Prefix{ns: ns(t, "shop")}
	for text, want := range map[string]bool{
		"shop": true, "shop:K": true, "shop/*": true, "shop/{a}": true, "shop except */prod": true,
		"/": false, "shop*": false, "shops": false, "*/shop": false, "{a}": false, "/ except a": false,
	} {
		if pattern(t, text).Within(shop) != want {
			t.Errorf("%s is within shop: want %v", text, want)
		}
	}
}

func TestMalformedRulesAreRefusedWithPlaceAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"shop/a*b":                 "segment 2 has a * before its end",
		"shop/**":                  "segment 2 has a * before its end",
		"shop/":                    "segment 2 is empty",
		"shop/..":                  `segment 2 has a segment "." or ".."`,
		"shop:":                    "the key is empty",
		"shop:a:b":                 "the key has a character that must be escaped",
		"shop:a/b":                 `the key is not valid: "/" is allowed only in the namespace`,
		"shop:a%2*":                "the key has an invalid escape",
		":DB":                      "the key has no namespace",
		"apps/x-{a}":               "segment 2 is not a variable",
		"apps/{}":                  "segment 2 is not a variable",
		" ":                        "only spaces",
		"shop but shop/a":          `word 2 is not "except"`,
		"shop except":              `nothing follows the last "except"`,
		"shop except prod":         "exception 1 lies outside shop",
		"shop:A except shop/a":     "exception 1 lies outside shop:A",
		"a except a/b,a/c":         "in exception 1, a name has a comma",
		"a except a/b except a//c": "in exception 2, segment 2 is empty",

		strings.Repeat("*/", dsv.MaxDepth) + "a":             "the namespace has more than 32 segments",
		"a" + strings.Repeat(" except a/b", MaxExceptions+1): "it has 33 exceptions, and may have 32",
		strings.Repeat("a", MaxPattern+1):                    "it has 4097 characters, and may have 4096",
	} {
		rules := []dsv.Rule{{Prefix: "ok", Verbs: []string{"read"}}, {Prefix: text, Verbs: []string{"read"}}}
		_, err := RoleSetting(dsv.Role{PolicyItem: dsv.PolicyItem{Name: "r"}, Rules: rules})
		if dsv.KindOf(err) != dsv.KindInvalid || !strings.Contains(err.Error(), "rule 2 (") || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %s", text, err, want)
		}
	}
}

func FuzzParsePattern(f *testing.F) {
	f.Add("shop/*/{a}:db-*  except shop/b")
	f.Add("/ except a")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePattern(text)
		if err == nil && pattern(t, p.String()).String() != p.String() {
			t.Errorf("%q is read as %q, which changes when it is read again", text, p)
		}
	})
}

func TestAGroupOfRolesDecidesAsEachRoleDoes(t *testing.T) {
	var changes []Change
	var refs []RoleRef
	put := func(id, rule string) Change {
		role := &Role{Item: Item{ID: id, Name: id}, Rules: rights(t, "other=list", rule)[0].rules}
		role.index()
		return Change{Type: RoleType, ID: id, Value: role}
	}
	for id, rule := range map[string]string{"a": "shop:K=read", "b": "shop except shop:L=update", "c": "{team}=list", "d": "s*=watch"} {
		changes = append(changes, put(id, rule))
		refs = append(refs, RoleRef{Name: id, ID: id})
	}
	set := new(TokenSet).With(1, changes)
	callerAt := func(set *TokenSet, team string) *Caller {
		c := new(Caller)
		c.addRoles(set.Policy(), refs, map[string]string{"team": team})
		return c
	}
	for i, c := range []struct {
		caller *Caller
		want   Verb
	}{
		{callerAt(set, "shop"), Read | Update | List | Watch},
		{callerAt(set, "bank"), Read | Update | Watch},
		{callerAt(set, "shop").Narrowed(Narrowing{RoleIDs: []string{"a", "c", "d"}}), Read | List | Watch},
		{callerAt(set, "shop").Narrowed(Narrowing{Verbs: Read}), Read},
		{callerAt(set.With(2, []Change{put("a", "shop:L=read")}), "bank"), Update | Watch},
		{callerAt(set.With(2, []Change{{Type: RoleType, ID: "b"}}), "bank"), Read | Watch},
	} {
		if got := c.caller.VerbsOn(secret(t, "shop:K")); got != c.want {
			t.Errorf("caller %d may %v, want %v", i, got, c.want)
		}
	}
}
