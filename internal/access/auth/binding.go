package auth

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Defaults and limits of a binding.
const (
	DefaultTTL = time.Hour
	MaxTTL     = 24 * time.Hour
	// KubernetesMaxAge bounds the age of a pod's JWT by default. It can be valid for a year, also after the pod is gone.
	KubernetesMaxAge = 2 * time.Hour

	longestMaxAge = 10 * 365 * 24 * time.Hour
	maxConditions = 32
	maxValues     = 64 // of one condition, and audiences
)

// Binding gives roles to certain JWTs of an issuer. It has effect only while the issuer and one of the roles exist
// under their ids.
type Binding struct {
	Item
	Lifetime
	Issuer, IssuerID string
	Roles            []RoleRef
	Variables        []Variable // sorted by name
	Audiences        []string
	Conditions       []Condition
	NameClaim        string        // "" for sub
	MaxAge           time.Duration // 0 for the default: see [Binding.AgeLimit]
	OldestRevision   uint64        // the oldest revision whose passes are valid: all later ones have only widened the binding

	// These are set only in a temporary binding: see [Binding.IsTemporary].
	ExpiresMicros int64
	Length        time.Duration
	Reason        string
	Token         string // the id of the token that gets the role, or "" if logins do

	singleRole bool // Its log record has the form of levels 4 and 5, so their rules apply.
}

// Path returns ISSUER/NAME.
func (b *Binding) Path() string { return BindingPath(b.Issuer, b.Name) }

// RequiresExplicitLogin reports whether a binding applies only to a login that names it. That holds for the bindings of
// a prefix admin, who could otherwise shorten or revoke everybody's logins.
func (b *Binding) RequiresExplicitLogin() bool { return OwnerOf(b.Name) != Prefix{} }

// AgeLimit returns how long after its iat a JWT of the binding's issuer is accepted, or 0 for no limit.
func (b *Binding) AgeLimit(issuer *Issuer) time.Duration {
	if b.MaxAge == 0 && issuer.Kind == dsv.IssuerKubernetes {
		return KubernetesMaxAge
	}
	return b.MaxAge
}

// BindingSetting returns the setting that creates a binding, or that updates it from b's revision if b has an id. The
// setting refers to the roles and the issuer by name, and their ids are resolved when it is applied.
func BindingSetting(b dsv.Binding) (*Setting, error) {
	body := &metapb.Binding{
		Issuer:    b.Issuer,
		Audiences: b.Audiences,
		NameClaim: b.NameClaim,
		TtlS:      cmp.Or(b.PeriodSeconds, b.TTLSeconds, seconds(DefaultTTL)),
		MaxTtlS:   b.MaxTTLSeconds,
		Periodic:  b.PeriodSeconds != 0,
		MaxAgeS:   b.MaxAgeSeconds,
	}
	body.Roles = sortedSet(b.Roles)
	if len(b.Roles) == 0 && b.Role != "" {
		body.Roles = []string{b.Role}
	}
	for _, name := range slices.Sorted(maps.Keys(b.Variables)) {
		body.Variables = append(body.Variables, &metapb.Binding_Variable{Name: name, Claim: b.Variables[name]})
	}
	for _, claim := range slices.Sorted(maps.Keys(b.Claims)) {
		body.Conditions = append(body.Conditions, &metapb.Binding_Condition{Claim: claim, Values: b.Claims[claim]})
	}
	if !b.Expires.IsZero() {
		return temporarySetting(b, body)
	}
	item := &metapb.PolicyItem{Name: b.Name, Body: &metapb.PolicyItem_Binding{Binding: body}}
	parsed, err := parseBinding(item)
	if err != nil {
		return nil, err
	}
	if parsed.fitsSingleRole() {
		body.Role = body.Roles[0]
		body.Roles = nil
	}
	return itemSetting(b.PolicyItem, item)
}

// fitsSingleRole reports whether the binding can be stored in the single-role form, which every format level supports,
// without changing its meaning.
func (b *Binding) fitsSingleRole() bool {
	single := *b
	single.singleRole = true
	return len(b.Roles) == 1 && len(b.Variables) == 0 && b.Lifetime == Lifetime{TTL: b.TTL} && !single.admitsAnyone()
}

// lifetimeOf returns the lifetime of a stored binding. In the single-role form it ignores the maximum and the period,
// as nodes below format.KeptPasses do.
func lifetimeOf(m *metapb.Binding) (Lifetime, error) {
	life := Lifetime{TTL: time.Duration(m.GetTtlS()) * time.Second}
	var maxSeconds int64
	if m.GetRole() == "" {
		maxSeconds = m.GetMaxTtlS()
		life.Max = time.Duration(maxSeconds) * time.Second
		life.Periodic = m.GetPeriodic()
	}
	field := "ttl"
	if life.Periodic {
		field = "period"
	}
	if m.GetTtlS() < 1 || m.GetTtlS() > seconds(MaxTTL) {
		return life, dsv.Invalid(field, "must be between 1s and 24h")
	}
	if maxSeconds != 0 && (maxSeconds < m.GetTtlS() || maxSeconds > seconds(longestMax)) {
		return life, dsv.Invalid("max_ttl", fmt.Sprintf("must be between the %s of %v and 10 years", field, life.TTL))
	}
	return life, nil
}

func parseBinding(m *metapb.PolicyItem) (*Binding, error) {
	body := m.GetBinding()
	if IsTemporary(body) {
		return parseTemporary(m)
	}
	life, err := lifetimeOf(body)
	if err != nil {
		return nil, err
	}
	if body.GetMaxAgeS() < 0 || body.GetMaxAgeS() > seconds(longestMaxAge) {
		return nil, dsv.Invalid("max_age", "must be between 1s and 10 years")
	}
	b := &Binding{
		Item:      itemOf(m),
		Issuer:    body.GetIssuer(),
		IssuerID:  body.GetIssuerId(),
		Roles:     RolesOf(body),
		Variables: variablesOf(body),
		Audiences: body.GetAudiences(),
		NameClaim: body.GetNameClaim(),
		Lifetime:  life,
		MaxAge:    time.Duration(body.GetMaxAgeS()) * time.Second,

		OldestRevision: m.GetRevision(),
		singleRole:     body.GetRole() != "",
	}
	if !b.singleRole {
		b.OldestRevision = cmp.Or(body.GetOldestRevision(), b.Revision)
	}
	for _, c := range body.GetConditions() {
		b.Conditions = append(b.Conditions, Condition{
			Claim:             c.GetClaim(),
			Values:            c.GetValues(),
			ignoresDomainCase: body.GetIgnoresDomainCase() && isEmail(c.GetClaim()),
		})
	}
	err = cmp.Or(
		CheckName("name", b.Name),
		checkIssuerName("issuer", b.Issuer),
		checkRoles(b.Roles),
		checkVariables(b.Variables),
		checkValues("audiences", b.Audiences),
		checkText("name_claim", b.nameClaim()),
		checkConditions(b.Conditions),
	)
	if err != nil {
		return nil, err
	}
	if b.admitsAnyone() {
		return nil, errAdmitsAnyone
	}
	return b, nil
}

func checkConditions(conditions []Condition) error {
	if len(conditions) > maxConditions {
		return dsv.Invalid("claims", "must be at most 32")
	}
	for i, c := range conditions {
		if i > 0 && conditions[i-1].Claim >= c.Claim {
			return dsv.Invalid("claims", "must be sorted, and each be named once")
		}
		if err := cmp.Or(checkText("claims", c.Claim), checkValues("claim "+c.Claim, c.Values)); err != nil {
			return err
		}
		if slices.ContainsFunc(c.Values, malformedPattern) {
			return dsv.Invalid("claim "+c.Claim, "may have one * in a value, at its start or its end")
		}
	}
	return nil
}

func checkValues(field string, values []string) error {
	if len(values) == 0 || len(values) > maxValues {
		return dsv.Invalid(field, "must have 1 to 64 values")
	}
	for _, value := range values {
		if err := checkText(field, value); err != nil {
			return err
		}
	}
	return nil
}

func (b *Binding) nameClaim() string { return cmp.Or(b.NameClaim, "sub") }

// Describe returns the binding as the API shows it. For clients that know only a single role, Role is a text that lists
// all roles and variables, and RoleID is the id of a role that still exists. Otherwise those clients would report the
// binding as dead, or replace it without showing what it loses.
func (b *Binding) Describe(p *Policy) dsv.Binding {
	claims := map[string][]string{}
	for _, c := range b.Conditions {
		claims[c.Claim] = c.Values
	}
	var variables map[string]string
	if len(b.Variables) > 0 {
		variables = map[string]string{}
	}
	names := RoleNames(b.Roles)
	summary := strings.Join(names, ",")
	for _, v := range b.Variables {
		variables[v.Name] = v.Claim
		summary += " --var " + v.Name + "=" + v.Claim
	}
	existing := max(slices.IndexFunc(b.Roles, func(r RoleRef) bool { return p.Role(r.ID) != nil }), 0)
	ids := lists.Map(b.Roles, func(r RoleRef) string { return r.ID })
	var period time.Duration
	if b.Periodic {
		period = b.TTL
	}
	return dsv.Binding{
		PolicyItem:    b.Item,
		Issuer:        b.Issuer,
		IssuerID:      b.IssuerID,
		Role:          summary,
		RoleID:        ids[existing],
		Roles:         names,
		RoleIDs:       ids,
		Variables:     variables,
		Audiences:     append([]string{}, b.Audiences...),
		Claims:        claims,
		NameClaim:     b.NameClaim,
		TTLSeconds:    seconds(cmp.Or(b.Length, b.TTL)),
		MaxAgeSeconds: seconds(b.MaxAge),
		MaxTTLSeconds: seconds(b.Max),
		PeriodSeconds: seconds(period),
		Expires:       dsv.TimeOf(b.ExpiresMicros),
		Reason:        b.Reason,
		Token:         b.Token,
	}
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }
