package main

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/cli/policyfile"
)

var roleNoun = policyNoun{
	name: auth.RoleType, one: "a role", arg: "NAME",
	short: "Manage roles, which say what tokens and logins may do",
	long: `Create a role. Each rule allows verbs in a namespace and all below it, and the
rules add up. Give the role to a token with dsvctl token create --role, and to
logins with dsvctl binding create --role.`,
	example:  "  dsvctl role create shop-dev --rule shop/dev=create,update,read,list --rule shop/staging=read",
	onUpdate: "Its tokens and logins have the new rights at once.",
	onDelete: "Its logins end, and its tokens lose all rights. A new role of that name does\nnot bring them back.",
	columns:  []string{"rule"},
	flags: func(f *pflag.FlagSet) policyfile.Spec {
		flags := new(roleFlags)
		f.StringArrayVar(&flags.rules, "rule", nil,
			"NAMESPACE=VERB,…; / for all namespaces; repeat for more. Verbs: "+auth.AllVerbs.String())
		return flags
	},
}

type roleFlags struct{ rules []string }

func (f *roleFlags) Item(name string) (policyfile.Item, error) {
	errForm := errors.New("give one or more rules, like --rule shop/dev=read,list")
	if len(f.rules) == 0 {
		return policyfile.Item{}, errForm
	}
	var spec policyfile.RoleSpec
	for _, rule := range f.rules {
		prefix, verbs, _ := strings.Cut(rule, "=")
		if verbs == "" {
			return policyfile.Item{}, errForm
		}
		spec.Rules = append(spec.Rules, policyfile.RuleSpec{Prefix: prefix, Verbs: strings.Split(verbs, ",")})
	}
	return spec.Item(name)
}
