package auth

import (
	"slices"
	"testing"
)

func TestEffectsOfRulesWithVariables(t *testing.T) {
	b := &Binding{
		Variables:  []Variable{{Name: "team", Claim: "group"}, {Name: "user", Claim: "sub"}},
		Conditions: []Condition{{Claim: "group", Values: []string{"a*"}}},
	}
	for _, c := range []struct{ pattern, secret, want string }{
		{"apps/{team}", "apps/a/x:K", "allows: if claim group is a"},
		{"apps/{team}", "apps/b:K", "elsewhere: the binding admits no claim that leads to this secret"},
		{"apps/{team}", "apps/a%20b:K", "elsewhere: the binding admits no claim that leads to this secret"},
		{"apps/{team}", "apps:K", "elsewhere: "},
		{"apps/{team}/{team}", "apps/a/ab:K", "elsewhere: the binding admits no claim that leads to this secret"},
		{"apps/{team}:{user}", "apps/a:bea", "allows: if claim group is a and claim sub is bea"},
		{"apps/{team} except apps/{team}/prod", "apps/a/prod:K", "excepts: except apps/a/prod"},
		{"apps except apps/{team}", "apps/a:K", "allows: unless claim group is a"},
		{"apps except apps/{team}", "apps/b:K", "allows: "},
		{"apps except apps/{other}", "apps:K", "unfilled: nothing fills {other}"},
	} {
		effect, detail := effectOf(pattern(t, c.pattern), b, secretGlob(secret(t, c.secret)))
		if got := effect + ": " + detail; got != c.want {
			t.Errorf("%s on %s: %s", c.pattern, c.secret, got)
		}
	}
}

func TestWhoLeavesOutExpiredTokens(t *testing.T) {
	token := NewToken()
	set := NewTokenSet(1, []Grant{{ID: token.ID, Key: token.Public(), Prefixes: []Prefix{Everything}, Verbs: Read, ExpiresMicros: 10}})
	for now, want := range map[int64]bool{9: true, 10: false} {
		listed := false
		for _, rights := range set.WhoCanAccess(secret(t, "a:K"), "", now) {
			listed = slices.Equal(rights.Verbs, Read.Names())
		}
		if listed != want {
			t.Errorf("at %d, it is listed: %v", now, listed)
		}
	}
}
