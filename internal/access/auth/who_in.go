package auth

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// Listing is what a client with the verb observe can list of a cluster's access.
type Listing struct {
	Policy    dsv.Policy
	Tokens    []dsv.Token
	Protected dsv.Protected
}

// WhoCanAccessTree is [Listing.WhoCanAccess] for all secrets under a prefix.
func (l Listing) WhoCanAccessTree(tree Prefix, now time.Time) []dsv.Rights {
	return l.WhoCanAccess(Target{tree.glob()}, now)
}

// WhoCanAccess is [TokenSet.WhoCanAccess] for all secrets of a target, whether they exist or not. The detail of a rule
// says if it reaches only some of them.
func (l Listing) WhoCanAccess(target Target, now time.Time) []dsv.Rights {
	all := []dsv.Rights{}
	byToken := map[string][]dsv.Binding{}
	for _, b := range l.Policy.Bindings {
		if !b.Expires.IsZero() && !b.Expires.After(now) {
			continue
		}
		if b.Token != "" {
			byToken[b.Token] = append(byToken[b.Token], b)
		} else if at := slices.IndexFunc(l.Policy.Issuers, func(i dsv.Issuer) bool { return i.ID == b.IssuerID }); at >= 0 {
			g := l.ofBinding(b)
			g.endToEnd = l.Policy.Issuers[at].EndToEnd
			all = append(all, l.rightsIn(target, g))
		}
	}
	for _, t := range l.Tokens {
		if t.Expires.IsZero() || t.Expires.After(now) {
			all = append(all, l.rightsIn(target, l.ofToken(t, byToken[t.ID])))
		}
	}
	return slices.DeleteFunc(all, func(r dsv.Rights) bool { return len(r.Rules) == 0 })
}

// grantee is a listed token or binding.
type grantee struct {
	about    dsv.Rights
	roles    []listedRole // A token's own prefixes are a role without a name.
	binding  *Binding     // nil for a token
	endToEnd bool
}

// listedRole is a role of a grantee, with the end and the reason of the temporary binding that gives it, if one does.
type listedRole struct {
	dsv.Role
	expires dsv.Time
	reason  string
}

// rolesOf returns those roles of a binding that exist.
func (l Listing) rolesOf(b dsv.Binding) (roles []listedRole) {
	for _, role := range l.Policy.Roles {
		if role.ID == b.RoleID || slices.Contains(b.RoleIDs, role.ID) {
			roles = append(roles, listedRole{role, b.Expires, b.Reason})
		}
	}
	return roles
}

func (l Listing) ofToken(t dsv.Token, temporary []dsv.Binding) grantee {
	g := grantee{about: dsv.Rights{Kind: dsv.RightsOfToken, ID: t.ID, Name: t.Name, Expires: t.Expires}, endToEnd: t.EndToEnd}
	var own listedRole
	for _, prefix := range t.Prefixes {
		own.Rules = append(own.Rules, dsv.Rule{Prefix: prefix, Verbs: t.Verbs})
	}
	g.roles = append(g.roles, own)
	for _, role := range l.Policy.Roles {
		named := role.Name == t.Role || slices.Contains(t.Roles, role.Name)
		if named && !slices.Contains(t.DeletedRoles, role.Name) {
			g.roles = append(g.roles, listedRole{Role: role})
		}
	}
	for _, b := range temporary {
		g.roles = append(g.roles, l.rolesOf(b)...)
	}
	if knownVerbs(t.Verbs).SignsOnly() {
		g.about = withNote(g.about, onlySignsNote)
	}
	return g
}

func (l Listing) ofBinding(listed dsv.Binding) grantee {
	b := &Binding{Item: listed.PolicyItem, Issuer: listed.Issuer}
	for name, claim := range listed.Variables {
		b.Variables = append(b.Variables, Variable{Name: name, Claim: claim})
	}
	for claim, values := range listed.Claims {
		b.Conditions = append(b.Conditions, Condition{Claim: claim, Values: values})
	}
	g := grantee{about: dsv.Rights{Kind: dsv.RightsOfBinding, ID: b.ID, Name: b.Path(), Claims: listed.Claims}, binding: b}
	g.roles = l.rolesOf(listed)
	if b.RequiresExplicitLogin() && listed.Expires.IsZero() {
		g.about = withNote(g.about, mustBeNamedNote)
	}
	return g
}

// knownVerbs skips the verbs of later releases, so that one of them does not hide a whole rule.
func knownVerbs(names []string) (verbs Verb) {
	for _, name := range names {
		verb, _ := ParseVerbs([]string{name})
		verbs |= verb
	}
	return verbs
}

func (l Listing) rightsIn(target Target, g grantee) dsv.Rights {
	rights := g.about
	var all Verb
	for _, role := range g.roles {
		for i, rule := range role.Rules {
			pattern, _ := ParsePattern(rule.Prefix) // As in RoleOf, a rule that cannot be read allows nothing.
			part, detail, reaches := reachOf(pattern, g.binding, target.glob)
			verbs := knownVerbs(rule.Verbs) &^ (Observe | Backup)
			if !g.endToEnd && l.Protected.Covers(part.root()) {
				verbs &^= SecretVerbs
			}
			if !reaches || verbs == 0 {
				rights.Omitted++
				continue
			}
			all |= verbs
			rule.Verbs = verbs.Names()
			e := dsv.RuleEffect{Rule: rule, Role: role.Name, Number: i + 1, Effect: dsv.RuleAllows, Detail: detail}
			if !role.expires.IsZero() {
				e = withEnd(e, role.expires, role.reason)
			}
			rights.Rules = append(rights.Rules, e)
		}
	}
	rights.Verbs = all.Names()
	return rights
}

// reachOf returns the part of a tree that a pattern covers, with a human-readable detail. b is nil, or may fill its variables.
func reachOf(p Pattern, b *Binding, tree glob) (part glob, detail string, reaches bool) {
	isUnfilled := func(variable string) bool { return b.claimOf(variable) == "" }
	if !p.parsed || slices.ContainsFunc(p.variables, isUnfilled) {
		return glob{}, "", false
	}
	widest, overlaps := p.base.widest().intersect(tree)
	if !overlaps {
		return glob{}, "", false
	}
	needed, possible := b.claimsToMatch(p.base, widest)
	fill := func(variable string) string { return cmp.Or(needed[b.claimOf(variable)], "{"+variable+"}") }
	overlap, overlaps := Glob{p.base.replace(fill)}.Overlap(Glob{tree})
	if !possible || !overlaps {
		return glob{}, "", false
	}
	part = overlap.glob
	var details []string
	if len(needed) > 0 {
		details = append(details, "if "+describeClaims(needed))
	}
	if part != tree {
		details = append(details, "only "+part.String())
	}
	for _, e := range p.except {
		e = e.replace(fill)
		if e.contains(part) {
			return glob{}, "", false
		}
		if _, some := e.widest().intersect(part.widest()); some {
			details = append(details, "except "+e.String())
		}
	}
	return part, strings.Join(details, ", "), true
}
