package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// verbsOnSecrets are the verbs that are about a secret.
const verbsOnSecrets = auth.AllVerbs &^ auth.Observe

func accessWho(a *cmdutil.App) *cobra.Command {
	var verbNames []string
	cmd := a.Remote(&cobra.Command{
		Use: "who ([NS:]KEY | NS:)", Short: "List who can read or change a secret or a namespace", Args: cmdutil.Args(0, 1),
		Long: `List the tokens and bindings that have a right to a secret, and the rules that
give it. A token's row also covers its child tokens, and a binding's row covers
its logins. Admin tokens are listed too: they cannot read secrets, but can
create tokens that do.

NS: asks about all secrets in and below a namespace. The note says if a rule
reaches only a part of them.

For an environment, the list also has those who can read the value in the layer
that it comes from, and those who can write any layer.

The secrets need not exist. It needs a token with the observe right.`,
		Example:           "  dsvctl access who shop/prod:DB_PASSWORD --verb read\n  dsvctl access who shop/prod:",
		ValidArgsFunction: lookup.CompleteKeys(a),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		wanted, err := secretVerbs(verbNames)
		if err != nil {
			return err
		}
		all, answer, err := rightsTo(cmd.Context(), a, c, append(list, a.FlagNamespace()+":")[0])
		if err != nil {
			return err
		}
		if wanted != 0 {
			all = lists.FilterMap(all, func(r layerRights) (layerRights, bool) {
				kept := withVerbs([]dsv.Rights{r.Rights}, wanted)
				if len(kept) == 0 {
					return r, false
				}
				return layerRights{kept[0], r.Layer}, hasOneOf(r.Rights, verbNames)
			})
		}
		slices.SortStableFunc(all, func(x, y layerRights) int { return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Name, y.Name)) })
		answer["rights"] = append([]layerRights{}, all...)
		return a.Print(answer, func(w io.Writer) {
			output.Row(w, "WHO", "RIGHTS", "BY RULE", "NOTE")
			for _, r := range all {
				for _, e := range r.Rules {
					output.Row(w, lookup.FormatSubject(r.Rights), verbsText(e), ruleText(e), whoNote(r, e))
				}
			}
		})
	})
	cmd.Flags().StringSliceVar(&verbNames, "verb", nil, "list only admins, and callers with one of these rights or presets")
	lookup.CompleteVerbs(cmd, verbsOnSecrets)
	return cmd
}

// rightsTo returns the rights to a secret or to NS:, and the field that names it in the result.
func rightsTo(ctx context.Context, a *cmdutil.App, c *client.Client, name string) ([]layerRights, map[string]any, error) {
	if err := a.RefuseEnvironmentAsNamespace(name); err != nil {
		return nil, nil, err
	}
	ns := cmdutil.BareNamespace(name)
	switch {
	case name == ":", strings.Contains(name, "/") && !strings.Contains(name, ":"):
		return nil, nil, cmdutil.Usage("name a secret like shop/prod:KEY, or a namespace with its colon, like shop/prod:")
	case ns != name:
		all, err := rightsToTree(ctx, a, c, ns)
		return all, map[string]any{"namespace": ns}, err
	}
	p, err := a.Path(name)
	if err != nil {
		return nil, nil, err
	}
	all, err := rightsToValue(ctx, a, c, p)
	return all, map[string]any{"secret": p}, err
}

// rightsToTree computes the rights to a tree and to its layers from the cluster's lists, since nodes answer only for one secret.
func rightsToTree(ctx context.Context, a *cmdutil.App, c *client.Client, name string) ([]layerRights, error) {
	tree := auth.Everything
	if name != "/" {
		ns, err := dsv.ParseNamespace(name)
		if err != nil {
			return nil, err
		}
		tree = auth.PrefixOf(ns)
	}
	listing, err := lookup.Access(ctx, c)
	if err != nil {
		return nil, err
	}
	layers, err := lookup.LayersOutside(ctx, a, c, name)
	if err != nil {
		return nil, err
	}
	all := inLayer("", listing.WhoCanAccessTree(tree, time.Now()))
	for _, layer := range layers {
		all = append(all, inLayer(layer.String(), listing.WhoCanAccessTree(auth.PrefixOf(layer), time.Now()))...)
	}
	return withoutRepeats(all), nil
}

// hasOneOf reports whether somebody has or can give one of the named verbs, or all verbs of a named preset.
func hasOneOf(r dsv.Rights, names []string) bool {
	has, err := auth.ParseVerbs(r.Verbs)
	return err != nil || has.SignsOnly() || slices.ContainsFunc(names, func(name string) bool {
		return slices.Contains(r.Verbs, name) || has.Has(policyfile.VerbPresets[name])
	})
}

// secretVerbs reads the flag --verb of a question about a secret.
func secretVerbs(names []string) (auth.Verb, error) {
	verbs, err := auth.ParseVerbs(policyfile.ExpandVerbs(names))
	if other := verbs &^ verbsOnSecrets; other != 0 {
		return 0, cmdutil.Usage(fmt.Sprintf("--verb %v is not a right on secrets: see dsvctl token list", other))
	}
	return verbs, err
}

// withVerbs keeps the rules that have one of the verbs or can give it, and those who have such a rule.
func withVerbs(all []dsv.Rights, wanted auth.Verb) []dsv.Rights {
	for i := range all {
		all[i].Rules = slices.DeleteFunc(all[i].Rules, func(e dsv.RuleEffect) bool {
			verbs, err := auth.ParseVerbs(e.Verbs) // A verb that this release does not know may be the wanted one.
			return err == nil && verbs&wanted == 0 && !verbs.SignsOnly()
		})
	}
	return slices.DeleteFunc(all, func(r dsv.Rights) bool { return len(r.Rules) == 0 })
}

func verbsText(e dsv.RuleEffect) string {
	if slices.Equal(e.Verbs, verbsOnSecrets.Names()) {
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

func whoNote(r layerRights, e dsv.RuleEffect) string {
	notes := claimTexts(r.Rights)
	if r.Layer != "" {
		notes = slices.Insert(notes, 0, "in the layer "+r.Layer)
	}
	if e.Detail != "" {
		notes = append(notes, e.Detail)
	}
	if !r.Expires.IsZero() {
		notes = append(notes, "until "+output.FormatTime(r.Expires))
	}
	return strings.Join(append(notes, r.Notes...), "; ")
}
