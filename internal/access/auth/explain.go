package auth

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// maxElsewhere is how many rules about other secrets an explanation shows. They help to find a misspelt name.
const maxElsewhere = 8

const (
	onlySignsNote   = "the token is only for signing: it cannot read secrets, but can create tokens that do"
	mustBeNamedNote = "only for a login that names the binding"
)

// Explain says what a caller may do with a secret, and why.
func Explain(c *Caller, path dsv.Path) dsv.Rights {
	kind, id, _ := strings.Cut(c.ID, ":")
	return explain(dsv.Rights{Kind: kind, ID: id, Name: c.Name, Expires: dsv.TimeOf(c.ExpiresMicros)}, c, nil, path)
}

// Explain says what a token, a binding or a role may do with a secret at a time. The error is KindNotFound.
func (s *TokenSet) Explain(who dsv.Subject, path dsv.Path, nowMicros int64) (dsv.Rights, error) {
	missing := func(detail string) (dsv.Rights, error) {
		return dsv.Rights{}, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail)
	}
	switch {
	case who.Token != "":
		g := s.grants[bucketOf(who.Token)][who.Token]
		if g == nil {
			return missing("no token has this id, or it was revoked: see dsvctl token list")
		}
		return s.explainToken(g, path, nowMicros), nil
	case who.Binding != "":
		for _, b := range All[*Binding](s, BindingType) {
			if b.Path() == who.Binding {
				return s.explainBinding(b, path), nil
			}
		}
		return missing("no binding has this name: see dsvctl binding list")
	}
	for _, r := range All[*Role](s, RoleType) {
		if r.Name == who.Role {
			about := dsv.Rights{Kind: dsv.RightsOfRole, ID: r.ID, Name: r.Name}
			return explain(about, &Caller{Rights: []RuleSet{r.RuleSet()}}, nil, path), nil
		}
	}
	return missing("no role has this name: see dsvctl role list")
}

// WhoCanAccess yields the bindings and then the tokens that have a right to a secret at a time, or can grant one. Each
// has only the rules that allow something, and comes with a cursor. The sequence begins after the cursor in after, or
// at the start if that is "".
func (s *TokenSet) WhoCanAccess(path dsv.Path, after string, nowMicros int64) iter.Seq2[string, dsv.Rights] {
	type candidate struct {
		cursor  string
		explain func() dsv.Rights
	}
	var candidates []candidate
	for id, b := range All[*Binding](s, BindingType) {
		if b.Token == "" { // Otherwise the token has the binding's rules.
			candidates = append(candidates, candidate{BindingType + ":" + id, func() dsv.Rights { return s.explainBinding(b, path) }})
		}
	}
	for _, bucket := range s.grants {
		for id, g := range bucket {
			if g.Verbs.SignsOnly() || s.caller(g).VerbsOn(path) != 0 {
				candidates = append(candidates, candidate{TokenType + ":" + id, func() dsv.Rights { return s.explainToken(g, path, nowMicros) }})
			}
		}
	}
	slices.SortFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.cursor, b.cursor) })
	return func(yield func(string, dsv.Rights) bool) {
		for _, c := range candidates {
			if c.cursor <= after {
				continue
			}
			rights := c.explain()
			all := len(rights.Rules)
			rights.Rules = slices.DeleteFunc(rights.Rules, func(r dsv.RuleEffect) bool { return r.Effect != dsv.RuleAllows })
			rights.Omitted += all - len(rights.Rules)
			if len(rights.Verbs) > 0 && !yield(c.cursor, rights) {
				return
			}
		}
	}
}

func (s *TokenSet) explainToken(g *grantEntry, path dsv.Path, nowMicros int64) dsv.Rights {
	caller := s.caller(g)
	if g.expired(nowMicros) {
		caller.Rights = nil
		return withNote(Explain(caller, path), "the token has expired")
	}
	if !g.Verbs.SignsOnly() {
		return Explain(caller, path)
	}
	if g.Verbs == Backup {
		return withNote(Explain(caller, path), "the token only makes backups")
	}
	caller.Rights[0].verbs = g.Verbs // These verbs allow no request, but let the bearer make a token that does.
	return withNote(Explain(caller, path), onlySignsNote)
}

func (s *TokenSet) explainBinding(b *Binding, path dsv.Path) dsv.Rights {
	about := dsv.Rights{Kind: dsv.RightsOfBinding, ID: b.ID, Name: b.Path(), Claims: b.Describe(s.Policy()).Claims}
	caller := new(Caller)
	if b.Token != "" && !s.Has(b.Token) {
		return withNote(explain(about, caller, b, path), "its token was revoked or has expired")
	}
	if b.Token == "" && s.Policy().Issuer(b.IssuerID) == nil {
		return withNote(explain(about, caller, b, path), "its issuer was deleted, so it admits nobody")
	}
	if b.IsTemporary() {
		caller.addTemporaryRole(s.Policy(), b)
		return explain(about, caller, nil, path)
	}
	caller.addRoles(s.Policy(), b.Roles, nil)
	if b.RequiresExplicitLogin() {
		about = withNote(about, mustBeNamedNote)
	}
	return explain(about, caller, b, path)
}

func withNote(rights dsv.Rights, note string) dsv.Rights {
	rights.Notes = append(rights.Notes, note)
	return rights
}

// explain adds the effects of a caller's rules to about. With a binding, the caller stands for all its logins.
func explain(about dsv.Rights, c *Caller, b *Binding, path dsv.Path) dsv.Rights {
	var verbs Verb
	var elsewhere []dsv.RuleEffect
	about.Rules = []dsv.RuleEffect{}
	for _, set := range c.Rights {
		for i, rule := range set.All() {
			if rule.Verbs == Observe { // Observe applies to no secret.
				continue
			}
			rule.Verbs &^= Observe
			e := dsv.RuleEffect{Rule: rule.describe(), Role: set.Role, Number: i + 1}
			e.Effect, e.Detail = effectOf(rule.Pattern, b, secretGlob(path))
			switch e.Effect {
			case dsv.RuleElsewhere:
				elsewhere = append(elsewhere, e)
				continue
			case dsv.RuleAllows:
				verbs |= rule.Verbs
				if b != nil && b.verbsOfEveryPod(rule) != 0 {
					e.Detail = strings.TrimSpace("for the pods of every Kubernetes namespace " + e.Detail)
				}
			}
			if t := set.temporary; t != nil {
				e = withEnd(e, dsv.TimeOf(t.ExpiresMicros), t.Reason)
			}
			about.Rules = append(about.Rules, e)
		}
	}
	alike := func(e dsv.RuleEffect) int { return commonLength(e.Prefix, path.String()) }
	slices.SortStableFunc(elsewhere, func(x, y dsv.RuleEffect) int { return alike(y) - alike(x) })
	shown := min(len(elsewhere), maxElsewhere)
	about.Rules = append(about.Rules, elsewhere[:shown]...)
	about.Omitted = len(elsewhere) - shown
	about.Verbs = verbs.Names()
	for _, name := range c.deletedRoles {
		about = withNote(about, "its role "+name+" was deleted")
	}
	return about
}

// withEnd returns the effect of a rule that a temporary binding gives.
func withEnd(e dsv.RuleEffect, expires dsv.Time, reason string) dsv.RuleEffect {
	e.Expires = expires
	e.Reason = reason
	if e.Detail != "" {
		e.Detail += ", "
	}
	e.Detail += "until " + expires.UTC().Format(time.RFC3339) + " for: " + reason
	return e
}

func commonLength(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// effectOf returns what a pattern does for a secret, with a human-readable detail. b is nil, or may fill its variables.
func effectOf(p Pattern, b *Binding, secret glob) (effect, detail string) {
	if !p.base.widest().contains(secret) {
		return dsv.RuleElsewhere, ""
	}
	for _, name := range p.variables {
		if b.claimOf(name) == "" {
			return dsv.RuleUnfilled, "nothing fills {" + name + "}"
		}
	}
	if len(p.variables) > 0 {
		return b.effectOf(p, secret)
	}
	for _, e := range p.except {
		if e.contains(secret) {
			return dsv.RuleExcepts, "except " + e.String()
		}
	}
	return dsv.RuleAllows, ""
}

// claimOf returns the claim that fills a variable, or "" if there is none or b is nil.
func (b *Binding) claimOf(variable string) string {
	if b == nil {
		return ""
	}
	for _, v := range b.Variables {
		if v.Name == variable {
			return v.Claim
		}
	}
	return ""
}

// effectOf returns the effect of a pattern with variables for the login that gains most from it. The detail says which
// claims that login has.
func (b *Binding) effectOf(p Pattern, secret glob) (effect, detail string) {
	needed, possible := b.claimsToMatch(p.base, secret)
	if !possible {
		return dsv.RuleElsewhere, "the binding admits no claim that leads to this secret"
	}
	var conditions []string
	if len(needed) > 0 {
		conditions = append(conditions, "if "+describeClaims(needed))
	}
	for _, e := range p.except {
		e = e.replace(func(variable string) string { return cmp.Or(needed[b.claimOf(variable)], "{"+variable+"}") })
		if e.contains(secret) {
			return dsv.RuleExcepts, "except " + e.String()
		}
		if excepted, possible := b.claimsToMatch(e, secret); possible {
			conditions = append(conditions, "unless "+describeClaims(excepted))
		}
	}
	return dsv.RuleAllows, strings.Join(conditions, ", ")
}

// claimsToMatch returns the claim values that make g match a secret, and whether the binding can admit a JWT with them.
// Where the secret has a wildcard, any value will do.
func (b *Binding) claimsToMatch(g, secret glob) (claims map[string]string, possible bool) {
	if !g.widest().contains(secret) {
		return nil, false
	}
	parts, names := strings.Split(g.ns, "/"), strings.Split(secret.ns, "/")
	spelled := append(names[:len(parts):len(parts)], secret.key)
	names = append(names[:len(parts)], dsv.Unescape(secret.key))
	claims = map[string]string{}
	for i, part := range append(parts, g.key) {
		claim := b.claimOf(variableOf(part))
		if claim == "" || strings.HasSuffix(spelled[i], "*") {
			continue
		}
		refuses := func(c Condition) bool { return c.Claim == claim && !c.Accepts(names[i]) }
		differs := cmp.Or(claims[claim], names[i]) != names[i]
		if differs || !IsVariableValue(names[i]) || slices.ContainsFunc(b.Conditions, refuses) {
			return nil, false
		}
		claims[claim] = names[i]
	}
	return claims, true
}

func describeClaims(claims map[string]string) string {
	var list []string
	for claim, value := range claims {
		list = append(list, fmt.Sprintf("claim %s is %s", claim, value))
	}
	slices.Sort(list)
	return strings.Join(list, " and ")
}
