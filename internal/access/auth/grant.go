package auth

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Limits of a grant.
const (
	MaxName     = 128 // bytes of Name and of CreatedBy
	MaxPrefixes = 64
)

// Prefix matches a namespace and those below it, by whole segments. The zero Prefix covers nothing.
type Prefix struct {
	all bool
	ns  dsv.Namespace
}

// Everything is the prefix that covers all namespaces.
var Everything = Prefix{all: true}

// ParsePrefix reads a prefix: "" covers every namespace, anything else must
// be a well-formed namespace and covers it and all below it. The error is
// KindInvalid (field "prefixes").
func ParsePrefix(s string) (Prefix, error) {
	if s == "" {
		return Everything, nil
	}
	ns, err := dsv.ParseNamespace(s)
	if err != nil {
		return Prefix{}, dsv.Invalid("prefixes", "has a prefix that "+dsv.AsError(err).Detail)
	}
	return Prefix{ns: ns}, nil
}

// Covers reports whether ns lies under the prefix; false for the zero ns.
func (p Prefix) Covers(ns dsv.Namespace) bool {
	return p != Prefix{} && !ns.IsZero() && dsv.LiesUnder(ns.String(), p.String())
}

// PrefixOf returns the prefix that covers a namespace and all below it.
func PrefixOf(ns dsv.Namespace) Prefix { return Prefix{ns: ns} }

// contains reports whether p covers all that q covers; false for the zero q.
func (p Prefix) contains(q Prefix) bool { return p.all && q.all || p.Covers(q.ns) }

// Namespace returns the topmost namespace under the prefix. It is zero for the prefix that covers all.
func (p Prefix) Namespace() dsv.Namespace { return p.ns }

// String is the form ParsePrefix reads.
func (p Prefix) String() string { return p.ns.String() }

// Grant is what one token may do. Times are microseconds of Unix time.
type Grant struct {
	ID            string                      // the token's id
	Name          string                      // for display; at most MaxName bytes
	Key           [ed25519.PublicKeySize]byte // the public half of Token.Key
	Prefixes      []Prefix
	Verbs         Verb
	Roles         []RoleRef // A token has roles, or else prefixes and verbs.
	ExpiresMicros int64     // first microsecond at which the token is expired; 0 = never
	CreatedMicros int64
	CreatedBy     string
	EndToEnd      bool // Its bearer connects to the holders directly, and no gateway accepts it.
}

// Validate reports every fault of g: a KindInvalid error for each, joined.
func (g Grant) Validate() error {
	var faults []error
	bad := func(field, detail string) { faults = append(faults, dsv.Invalid(field, detail)) }
	if !IsID(g.ID) {
		bad("id", "is not 16 characters of [0-9a-f]")
	}
	if g.Key == [ed25519.PublicKeySize]byte{} {
		bad("key", "is missing")
	}
	if !printable(g.Name) {
		bad("name", "is longer than 128 bytes or not printable text")
	}
	if !printable(g.CreatedBy) {
		bad("created_by", "is longer than 128 bytes or not printable text")
	}
	if len(g.Prefixes) == 0 && len(g.Roles) == 0 || len(g.Prefixes) > MaxPrefixes {
		bad("prefixes", "must be 1 to 64 prefixes")
	}
	if slices.Contains(g.Prefixes, Prefix{}) {
		bad("prefixes", "has a prefix that covers nothing")
	}
	switch {
	case len(g.Roles) > 0:
		faults = append(faults, checkRoles(g.Roles))
	case g.Verbs&Admin != 0 && g.Verbs != Admin:
		bad("verbs", "combines admin with other rights: an admin token can have no others, so create a second token for them")
	case g.Verbs&Backup != 0 && g.Verbs != Backup:
		bad("verbs", "combines backup with other rights: a backup token can have no others, so create a second token for them")
	case g.Verbs&Manage != 0:
		faults = append(faults, g.checkManage())
	case g.Verbs.SignsOnly() && !slices.Contains(g.Prefixes, Prefix{all: true}):
		bad("verbs", "has "+g.Verbs.String()+", which applies to all namespaces, and cannot be limited to a prefix")
	case g.Verbs == 0 || g.Verbs&^(AllVerbs|Admin|Backup) != 0:
		bad("verbs", "must be one or more of "+AllVerbs.String())
	}
	if g.EndToEnd && g.Verbs.SignsOnly() {
		bad("verbs", "has "+(g.Verbs&SigningVerbs).String()+", whose token only signs, and cannot be end-to-end")
	}
	if g.ExpiresMicros < 0 {
		bad("expires_us", "is negative")
	}
	if g.CreatedMicros < 0 {
		bad("created_us", "is negative")
	}
	return errors.Join(faults...)
}

// SupportedAt reports whether a grant uses only features that the given format level has.
func (g Grant) SupportedAt(level format.Level) bool {
	if g.EndToEnd && !level.Has(format.EndToEndTokens) {
		return false
	}
	if len(g.Roles) > 1 {
		return level.Has(format.SeveralRoles)
	}
	if len(g.Roles) == 1 {
		return level.Has(format.Policy)
	}
	return VerbsAt(level).Has(g.Verbs)
}

// Caller returns the bearer of the token at a revision of the settings. A deleted role gives it no rights.
func (g *Grant) Caller(revision uint64, policy *Policy) *Caller {
	c := &Caller{ID: "token:" + g.ID, Name: g.Name, Revision: revision, ExpiresMicros: g.ExpiresMicros}
	c.Account = c.ID
	c.EndToEnd = g.EndToEnd
	c.addRoles(policy, g.Roles, nil)
	if len(g.Prefixes) > 0 {
		rules := make([]Rule, len(g.Prefixes))
		for i, p := range g.Prefixes {
			rules[i] = Rule{Pattern: p.Pattern(), Verbs: g.Verbs}
		}
		c.Rights = []RuleSet{NewRuleSet(rules...)}
	}
	for _, b := range policy.temporaries().byToken[g.ID] {
		c.addTemporaryRole(policy, b)
	}
	return c
}

// FromProto reads a token setting. It reports faults as Validate does: a setting that is not wholly
// understood grants nothing.
func FromProto(m *metapb.Token) (Grant, error) {
	g := Grant{
		ID:            m.GetId(),
		Name:          m.GetName(),
		ExpiresMicros: m.GetExpiresUs(),
		CreatedMicros: m.GetCreatedUs(),
		CreatedBy:     m.GetCreatedBy(),
		Roles:         TokenRoles(m),
		EndToEnd:      isEndToEnd(m),
	}
	var faults []error
	if len(g.Roles) == 1 && m.GetRole() == "" {
		faults = append(faults, dsv.Invalid("roles", "must be two or more"))
	}
	if key := TokenKey(m); len(key) == len(g.Key) {
		copy(g.Key[:], key)
	}
	for _, s := range m.GetPrefixes() {
		p, err := ParsePrefix(s)
		g.Prefixes, faults = append(g.Prefixes, p), append(faults, err)
	}
	var err error
	g.Verbs, err = ParseVerbs(m.GetVerbs())
	if err := errors.Join(append(faults, err, g.Validate())...); err != nil {
		return Grant{}, err
	}
	return g, nil
}

// TokenRoles returns the roles of a token setting. It returns none if the setting also has prefixes or verbs, because
// nodes below format.Policy read it that way.
func TokenRoles(m *metapb.Token) []RoleRef {
	if len(m.GetPrefixes())+len(m.GetVerbs()) > 0 {
		return nil
	}
	return RolesOf(m)
}

// Describe returns a token setting as the API shows it.
func Describe(m *metapb.Token) dsv.Token {
	verbs, _ := ParseVerbs(m.GetVerbs()) // a setting may repeat them
	roles := RoleNames(TokenRoles(m))
	return dsv.Token{ID: m.GetId(), Name: m.GetName(), Prefixes: append([]string{}, m.GetPrefixes()...), Verbs: verbs.Names(),
		Role: strings.Join(roles, ","), Roles: roles, EndToEnd: isEndToEnd(m),
		Created: dsv.TimeOf(m.GetCreatedUs()), CreatedBy: m.GetCreatedBy(), Expires: dsv.TimeOf(m.GetExpiresUs())}
}

func printable(s string) bool {
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return len(s) <= MaxName && utf8.ValidString(s) && !strings.ContainsFunc(s, unprintable)
}
