package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/cli/output"
)

// onSecrets are the verbs that are about a secret.
const onSecrets = auth.AllVerbs &^ auth.Observe

func accessWho(a *app) *cobra.Command {
	var verbNames []string
	cmd := a.onSecret(&cobra.Command{
		Use: "who [NS:]KEY", Short: "List who can read or change a secret, and by which rule", Args: args(1, 1),
		Long: `List the tokens and bindings that have a right to a secret, and the rules that
give it. A token also stands for its children, and a binding for its logins.
Admin tokens are listed too: they read nothing, and can make tokens that do.

The secret need not exist. It needs a token with the verb observe.`,
		Example: "  dsvctl access who shop/prod:DB_PASSWORD --verb read",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		wanted, err := secretVerbs(verbNames)
		if err != nil {
			return err
		}
		all, err := c.Who(cmd.Context(), p)
		if err != nil {
			return err
		}
		if wanted != 0 {
			all = withVerbs(all, wanted)
		}
		slices.SortStableFunc(all, func(x, y dsv.Rights) int { return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Name, y.Name)) })
		return a.print(map[string]any{"secret": p, "rights": all}, func(w io.Writer) {
			output.Row(w, "WHO", "VERBS", "BY RULE", "NOTE")
			for _, r := range all {
				for _, e := range r.Rules {
					output.Row(w, subjectText(r), verbsText(e), ruleText(e), whoNote(r, e))
				}
			}
		})
	})
	cmd.Flags().StringSliceVar(&verbNames, "verb", nil, "only those with one of these verbs, and admins")
	completes(cmd, "verb", onSecrets.Names()...)
	return cmd
}

// secretVerbs reads the flag --verb of a question about a secret.
func secretVerbs(names []string) (auth.Verb, error) {
	verbs, err := auth.ParseVerbs(names)
	if other := verbs &^ onSecrets; other != 0 {
		return 0, usage(fmt.Sprintf("--verb %v is not about a secret: see dsvctl token list", other))
	}
	return verbs, err
}

// withVerbs keeps the rules that have one of the verbs or can give it, and those who have such a rule.
func withVerbs(all []dsv.Rights, wanted auth.Verb) []dsv.Rights {
	for i := range all {
		all[i].Rules = slices.DeleteFunc(all[i].Rules, func(e dsv.RuleEffect) bool {
			verbs, err := auth.ParseVerbs(e.Verbs) // One that this release does not know may be what is wanted.
			return err == nil && verbs&wanted == 0 && !verbs.SignsOnly()
		})
	}
	return slices.DeleteFunc(all, func(r dsv.Rights) bool { return len(r.Rules) == 0 })
}

func subjectText(r dsv.Rights) string {
	if r.Kind == dsv.RightsOfBinding || r.Kind == dsv.RightsOfRole {
		return r.Kind + " " + r.Name
	}
	return fmt.Sprintf("%s %s (%s)", r.Kind, r.Name, r.ID)
}

func verbsText(e dsv.RuleEffect) string {
	if slices.Equal(e.Verbs, onSecrets.Names()) {
		return "all"
	}
	return strings.Join(e.Verbs, ",")
}

func ruleText(e dsv.RuleEffect) string {
	if e.Role == "" {
		return "prefix " + cmp.Or(e.Prefix, "/")
	}
	return fmt.Sprintf("role %s, rule %d: %s", e.Role, e.Number, cmp.Or(e.Prefix, "/"))
}

func claimTexts(r dsv.Rights) (texts []string) {
	for _, claim := range slices.Sorted(maps.Keys(r.Claims)) {
		texts = append(texts, claim+"="+strings.Join(r.Claims[claim], "|"))
	}
	return texts
}

func whoNote(r dsv.Rights, e dsv.RuleEffect) string {
	notes := claimTexts(r)
	if e.Detail != "" {
		notes = append(notes, e.Detail)
	}
	if !r.Expires.IsZero() {
		notes = append(notes, "until "+output.When(r.Expires))
	}
	return strings.Join(append(notes, r.Notes...), "; ")
}
