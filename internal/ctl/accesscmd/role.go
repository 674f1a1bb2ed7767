package accesscmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// NewRole returns the command dsvctl role.
func NewRole(a *cmdutil.App) *cobra.Command { return roleKind.command(a) }

var roleKind = policyKind{
	name: auth.RoleType, one: "a role", arg: "NAME",
	short: "Manage roles, which say what tokens and logins may do",
	long: `Create a role.

Each rule grants rights on some secrets, and the rules add up:

  shop                     all secrets in and below a namespace; / for all
  shop:DB                  one secret
  shop:db-*  shop/*/dev    a key or a segment may end in *
  shop except shop/prod    with an exception, for this rule alone
  apps/{namespace}         with a segment that a binding fills

A preset stands for several rights:

  reader   read, list, history and watch: enough for run and --watch
  writer   also create, update, delete and undelete: to change, and to undo
  owner    also destroy, import and audit

A role that grants more than it seems to, as with an exception that another rule
undoes, needs a confirmation or --yes.

Give the role to a token with dsvctl token create, and to logins with
dsvctl binding create.`,
	example: `  dsvctl role create shop-dev --rule shop/dev=writer --rule shop/prod:CA=read
  dsvctl role create shop-read --rule 'shop except shop/prod=reader'`,
	sample: "shop-dev", sampleFlags: "--rule shop/dev=writer --rule shop/staging=reader",
	onUpdate: "Its tokens and logins have the new rights at once.",
	onDelete: "Its logins end, and its tokens lose all rights. A new role of that name does\nnot bring them back. The command therefore lists the role's tokens and bindings\n" +
		"first, and asks for confirmation. A script must then give --yes.",
	columns: []string{"rule"},
	extra:   roleImportCommand,
	flags: func(f *pflag.FlagSet) policyfile.Spec {
		flags := new(roleFlags)
		f.StringArrayVar(&flags.rules, "rule", nil,
			"SECRETS=RIGHT,…; repeat for more. Rights: reader, writer, owner, or "+auth.AllVerbs.String())
		return flags
	},
}

type roleFlags struct{ rules []string }

func (f *roleFlags) Item(name string) (policyfile.Item, error) {
	if len(f.rules) == 0 {
		return policyfile.Item{}, errors.New("give one or more rules, like --rule shop/dev=read,list")
	}
	var spec policyfile.RoleSpec
	for i, rule := range f.rules {
		prefix, verbs, _ := strings.Cut(rule, "=")
		if verbs == "" {
			return policyfile.Item{}, fmt.Errorf("rule %d (%.80q) has no rights: write it like --rule shop/dev=read,list", i+1, rule)
		}
		spec.Rules = append(spec.Rules, policyfile.RuleSpec{Prefix: prefix, Verbs: strings.Split(verbs, ",")})
	}
	return spec.Item(name)
}
