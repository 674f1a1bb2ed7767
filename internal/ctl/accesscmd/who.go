package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/review"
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
	var period periodFlags
	cmd := a.Remote(&cobra.Command{
		Use: "who ([NS:]KEY | NS:)", Short: "List who can or could read or change a secret or a namespace", Args: cmdutil.Args(0, 1),
		Long: `List the tokens and bindings that have a right to a secret, and the rules that
give it. A token's row also covers its child tokens, and a binding's row covers
its logins. Admin tokens are listed too: they cannot read secrets, but can
create tokens that do.

NS: asks about all secrets in and below a namespace. The note says if a rule
reaches only a part of them. A segment or a key may end in *, as in '*/prod:'.

For an environment, the list also has those who can read the value in the layer
that it comes from, and those who can write any layer.

With --at or --since, it lists who had which right then, from when to when, and
who granted it. For a binding, it also names those who logged in through it.
The exit code is 6 if the answer may lack something, and a warning says what.

The secrets need not exist. It needs a token with the observe right and, to
name those who logged in, the audit right on all namespaces.`,
		Example: `  dsvctl access who shop/prod:DB_PASSWORD --verb read
  dsvctl access who shop/prod:
  dsvctl access who '*/prod:' --verb read --since 90d`,
		ValidArgsFunction: lookup.CompleteKeys(a),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		wanted, err := secretVerbs(verbNames)
		if err != nil {
			return err
		}
		name := append(list, a.FlagNamespace()+":")[0]
		if period.isGiven() {
			return showPastRights(cmd.Context(), a, c, name, period, wanted)
		}
		all, answer, err := rightsTo(cmd.Context(), a, c, name)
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
	period.register(cmd)
	return cmd
}

// targetOf reads the name of a secret, NS:, or either with wildcards.
func targetOf(a *cmdutil.App, name string) (none auth.Target, _ error) {
	if err := a.RefuseEnvironmentAsNamespace(name); err != nil {
		return none, err
	}
	hasNamespace := strings.Contains(name, ":")
	switch {
	case name == ":", strings.Contains(name, "/") && !hasNamespace:
		return none, cmdutil.Usage("name a secret like shop/prod:KEY, or a namespace with its colon, like shop/prod:")
	case hasNamespace:
		return auth.ParseTarget(cmdutil.BareNamespace(name))
	}
	ns, err := a.Namespace()
	if err != nil {
		return none, err
	}
	return auth.ParseTarget(ns.String() + ":" + name)
}

// rightsTo returns the present rights to what targetOf reads, and the field that names it in the result.
func rightsTo(ctx context.Context, a *cmdutil.App, c *client.Client, name string) ([]layerRights, map[string]any, error) {
	target, err := targetOf(a, name)
	if err != nil {
		return nil, nil, err
	}
	if strings.Contains(name, "*") {
		all, err := rightsToPattern(ctx, a, c, target)
		return all, map[string]any{"pattern": target.String()}, err
	}
	if ns := cmdutil.BareNamespace(name); ns != name {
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

// rightsToPattern is rightsToTree for a target with wildcards.
func rightsToPattern(ctx context.Context, a *cmdutil.App, c *client.Client, target auth.Target) ([]layerRights, error) {
	listing, err := lookup.Access(ctx, c)
	if err != nil {
		return nil, err
	}
	layers, err := lookup.LayersOf(ctx, a, c, target)
	if err != nil {
		return nil, err
	}
	all := inLayer("", listing.WhoCanAccess(target, time.Now()))
	for _, layer := range layers {
		all = append(all, inLayer(layer.Root(), listing.WhoCanAccess(layer, time.Now()))...)
	}
	return withoutRepeats(all), nil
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

func whoNote(r layerRights, e dsv.RuleEffect) string {
	notes := review.ClaimTexts(r.Claims)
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
