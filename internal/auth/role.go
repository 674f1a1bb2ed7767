package auth

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// MaxRules is the most rules of one role.
const MaxRules = 64

// Rule allows verbs under a prefix. The zero Rule allows nothing.
type Rule struct {
	Prefix Prefix
	Verbs  Verb
}

// Role is a named list of rules.
type Role struct {
	Item
	Rules []Rule
}

// RoleSetting returns the setting that creates a role. If r has an id, the setting follows r's revision instead.
func RoleSetting(r dsv.Role) (*Setting, error) {
	body := new(metapb.Role)
	for _, rule := range r.Rules {
		verbs, err := ParseVerbs(rule.Verbs)
		if err != nil {
			return nil, err
		}
		body.Rules = append(body.Rules, &metapb.Role_Rule{Prefix: rule.Prefix, Verbs: verbs.Names()})
	}
	return itemSetting(r.PolicyItem, &metapb.PolicyItem{Name: r.Name, Body: &metapb.PolicyItem_Role{Role: body}})
}

func parseRole(m *metapb.PolicyItem) (*Role, error) {
	if err := CheckName("name", m.GetName()); err != nil {
		return nil, err
	}
	rules := m.GetRole().GetRules()
	if len(rules) == 0 || len(rules) > MaxRules {
		return nil, dsv.Invalid("rules", "must be 1 to 64 rules")
	}
	role := &Role{Item: itemOf(m)}
	for _, rule := range rules {
		prefix, err := ParsePrefix(rule.GetPrefix())
		if err != nil {
			return nil, dsv.Invalid("rules", dsv.AsError(err).Detail)
		}
		verbs, err := ParseVerbs(rule.GetVerbs())
		if err != nil {
			return nil, err
		}
		if !AllVerbs.Has(verbs) {
			return nil, dsv.Invalid("verbs", "of a role must be one or more of "+AllVerbs.String())
		}
		role.Rules = append(role.Rules, Rule{Prefix: prefix, Verbs: verbs})
	}
	return role, nil
}

// Describe is what people see of a role.
func (r *Role) Describe() dsv.Role {
	return dsv.Role{PolicyItem: r.Item, Rules: describeRules(r.Rules)}
}

func describeRules(rules []Rule) []dsv.Rule {
	list := make([]dsv.Rule, len(rules))
	for i, r := range rules {
		list[i] = dsv.Rule{Prefix: r.Prefix.String(), Verbs: r.Verbs.Names()}
	}
	return list
}
