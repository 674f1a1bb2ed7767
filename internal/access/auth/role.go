package auth

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Limits of a role.
const (
	MaxRules    = 64
	maxPatterns = 48 << 10 // bytes of all its patterns, so that it fits into a setting
)

// Role is a named list of rules.
type Role struct {
	Item
	Rules []Rule

	set RuleSet
}

// RuleSet returns the rules as a caller gets them.
func (r *Role) RuleSet() RuleSet { return r.set }

// RoleSetting returns the setting that creates a role, or that updates it from r's revision if r has an id.
func RoleSetting(r dsv.Role) (*Setting, error) {
	body := new(metapb.Role)
	for i, rule := range r.Rules {
		parsed, err := parseRule(i, rule.Prefix, rule.Verbs)
		if err != nil {
			return nil, err
		}
		body.Rules = append(body.Rules, &metapb.Role_Rule{Prefix: parsed.Pattern.String(), Verbs: parsed.Verbs.Names()})
	}
	return itemSetting(r.PolicyItem, &metapb.PolicyItem{Name: r.Name, Body: &metapb.PolicyItem_Role{Role: body}})
}

func parseRole(m *metapb.PolicyItem) (*Role, error) {
	if err := CheckName("name", m.GetName()); err != nil {
		return nil, err
	}
	rules := m.GetRole().GetRules()
	if len(rules) == 0 || len(rules) > MaxRules {
		return nil, dsv.Invalid("rules", fmt.Sprintf("must be 1 to %d rules, and are %d", MaxRules, len(rules)))
	}
	role := &Role{Item: itemOf(m)}
	size := 0
	for i, rule := range rules {
		parsed, err := parseRule(i, rule.GetPrefix(), rule.GetVerbs())
		if err != nil {
			return nil, err
		}
		if size += len(rule.GetPrefix()); size > maxPatterns {
			return nil, dsv.Invalid("rules", fmt.Sprintf("exceed %d KiB at rule %d: divide them among several roles", maxPatterns>>10, i+1))
		}
		role.Rules = append(role.Rules, parsed)
	}
	role.index()
	return role, nil
}

func (r *Role) index() {
	r.set = NewRuleSet(r.Rules...).indexed()
	r.set.Role = r.Name
	r.set.RoleID = r.ID
}

// parseRule reads the rule with the index i. The error names it.
func parseRule(i int, text string, verbNames []string) (Rule, error) {
	where := fmt.Sprintf("rule %d (%.80q)", i+1, text)
	pattern, err := ParsePattern(text)
	if err != nil {
		return Rule{}, dsv.Invalid("rules", fmt.Sprintf("have a fault in %s: %v", where, err))
	}
	verbs, err := ParseVerbs(verbNames)
	if err != nil {
		fault := dsv.AsError(err)
		fault.Detail = "of " + where + " " + fault.Detail
		return Rule{}, fault
	}
	if !AllVerbs.Has(verbs) {
		return Rule{}, dsv.Invalid("verbs", "of "+where+" must be one or more of "+AllVerbs.String())
	}
	return Rule{pattern, verbs}, nil
}

// CheckRulesAt refuses a role with a rule that nodes at the given format level cannot read. It accepts all other items.
func CheckRulesAt(level format.Level, m *metapb.PolicyItem) error {
	isPattern := func(r *metapb.Role_Rule) bool {
		_, err := ParsePrefix(r.GetPrefix())
		return err != nil
	}
	if !slices.ContainsFunc(m.GetRole().GetRules(), isPattern) {
		return nil
	}
	return level.Require(format.Patterns, "rules")
}

// Describe returns the role as the API shows it.
func (r *Role) Describe() dsv.Role {
	return dsv.Role{PolicyItem: r.Item, Rules: describeRules(r.Rules)}
}

func (r Rule) describe() dsv.Rule {
	return dsv.Rule{Prefix: r.Pattern.String(), Verbs: r.Verbs.Names()}
}

func describeRules(rules []Rule) []dsv.Rule {
	list := make([]dsv.Rule, len(rules))
	for i, r := range rules {
		list[i] = r.describe()
	}
	return list
}

// RoleOf parses a role in the form of the API. A rule that this release cannot read allows nothing.
func RoleOf(r dsv.Role) *Role {
	role := &Role{Item: r.PolicyItem, Rules: make([]Rule, len(r.Rules))}
	for i, rule := range r.Rules {
		role.Rules[i], _ = parseRule(i, rule.Prefix, rule.Verbs)
	}
	role.index()
	return role
}

// CallerWith returns a caller with the rules that [Caller.Describe] has returned, so that a client can work out which
// requests are allowed.
func CallerWith(rules []dsv.Rule) *Caller {
	return &Caller{Rights: []RuleSet{RoleOf(dsv.Role{Rules: rules}).RuleSet()}}
}
