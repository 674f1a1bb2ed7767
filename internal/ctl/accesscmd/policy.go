package accesscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// policyKind is what differs between the commands role, issuer and binding.
type policyKind struct {
	name                string // also the type of its settings
	one                 string // "a role"
	arg                 string // how one is named on the command line
	short               string
	long, example       string // of create
	onUpdate, onDelete  string // what these mean for callers
	sample, sampleFlags string // a name and the flags of update, for examples

	// flags registers the flags of create and update, which fill the returned spec.
	flags func(*pflag.FlagSet) policyfile.Spec
	// columns are the names of the fields that list shows.
	columns []string
	// extra makes a command that only this noun has. It may be nil.
	extra func(*cmdutil.App) *cobra.Command
}

func (n policyKind) command(a *cmdutil.App) *cobra.Command {
	create := &cobra.Command{Use: "create " + n.arg, Short: "Create " + n.one, Long: n.long, Example: n.example}
	update := &cobra.Command{
		Use: "update " + n.arg, Short: "Replace " + n.one,
		Long: "Replace " + n.one + ". Give all flags, as for create, because the old settings are all replaced.\n" + n.onUpdate,
	}
	commands := []*cobra.Command{n.put(a, update), n.delete(a), n.show(a)}
	for _, cmd := range commands {
		cmd.Example = "  dsvctl " + n.name + " " + cmd.Name() + " " + n.sample
		cmd.ValidArgsFunction = lookup.CompleteArgument(a, lookup.CompleteItemNames(n.name))
	}
	update.Example += " " + n.sampleFlags
	if n.name == auth.RoleType {
		addRuleFlags(update)
	}
	commands = append(commands, n.put(a, create), n.list(a))
	if n.extra != nil {
		commands = append(commands, n.extra(a))
	}
	return cmdutil.Group(n.name, n.short, commands...)
}

// put completes the command create or update.
func (n policyKind) put(a *cmdutil.App, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cmdutil.Args(1, 1)
	spec := n.flags(cmd.Flags())
	var q cmdutil.Question
	q.Register(a, cmd)
	return signing.Command(a, cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if url := cmd.Flag("url"); url != nil && url.Changed && url.Value.String() == "" {
			return cmdutil.Usage("--url is empty: give the iss claim of the issuer's JWTs") // The default may be a public issuer.
		}
		added, _ := cmd.Flags().GetStringArray("add-rule") // Only role update has that flag.
		if len(added) > 0 {
			spec = &roleFlags{rules: added}
			if err := signing.KeepOrdinaryToken(a); err != nil {
				return err
			}
		}
		item, err := spec.Item(list[0])
		if err != nil {
			return err
		}
		var last policyfile.Item
		var others []policyfile.Item
		if cmd.Name() == "update" {
			if last, others, err = n.find(cmd.Context(), a, list[0]); err != nil {
				return err
			}
		}
		if len(added) > 0 {
			if item, err = addRules(cmd.Context(), a, last, item); err != nil {
				return err
			}
		}
		if n.name == auth.BindingType && others == nil {
			others, _ = signing.PolicyItems(cmd.Context(), a) // Creating a binding must work without a token that can list roles.
		}
		if n.name == auth.BindingType {
			scope, err := c.SettingScope(cmd.Context())
			if err != nil {
				return err
			}
			if item, err = item.InCluster(scope.Audience()); err != nil {
				return err
			}
		}
		item = policyfile.IssuersIn(others).Complete(item)
		change, err := policyfile.Put(item, last)
		if err != nil {
			return err
		}
		if err := reviewChange(&q, item.Path, others, others, item); err != nil {
			return err
		}
		if err := confirmLostRules(&q, change); err != nil {
			return err
		}
		if err := confirmLostClaims(&q, last, item); err != nil {
			return err
		}
		return applyChanges(cmd.Context(), a, c, change)
	})
}

func (n policyKind) delete(a *cmdutil.App) *cobra.Command {
	var q cmdutil.Question
	cmd := signing.Command(a, &cobra.Command{
		Use: "delete " + n.arg, Short: "Delete " + n.one, Long: "Delete " + n.one + ".\n" + n.onDelete, Args: cmdutil.Args(1, 1),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if err := signing.KeepOrdinaryToken(a); err != nil {
			return err
		}
		item, all, err := n.find(cmd.Context(), a, list[0])
		if dsv.KindOf(err) == dsv.KindNotFound { // An earlier run may have deleted it, without a confirmation.
			unconfirmed := signing.ConfirmState(cmd.Context(), a, lacksItem(policyfile.Ref{Type: n.name, Path: list[0]}))
			return cmp.Or(unconfirmed, err)
		}
		if err != nil {
			return err
		}
		observer, err := signing.Observer(a).Client()
		if err != nil {
			return err
		}
		change := policyfile.Remove(item)
		// Deleting a binding by its name shuts out a thief, so it must not fail for lack of --yes.
		if n.name != auth.BindingType || q.IsTyped() {
			if err := confirmDeletions(cmd.Context(), q, observer, all, change); err != nil {
				return err
			}
		}
		if err := applyChanges(cmd.Context(), a, c, change); err != nil {
			return err
		}
		for _, other := range all {
			switch {
			case !slices.Contains(other.Needs, item.Ref):
			case other.SurvivesDelete(item.Ref):
				a.Note("the %v keeps its other roles", other.Ref)
			default:
				a.Note("the %v admits nobody now: update or delete it", other.Ref)
			}
		}
		return nil
	})
	return q.Register(a, cmd)
}

// lacksItem is the state after the deletion of an item.
func lacksItem(ref policyfile.Ref) signing.State {
	return func(ctx context.Context, node *client.Client) (bool, error) {
		items, err := lookup.PolicyItems(ctx, node)
		return !slices.ContainsFunc(items, func(item policyfile.Item) bool { return item.Ref == ref }), err
	}
}

// temporaryColumns are the further fields that a list with a temporary binding shows.
var temporaryColumns = []string{"token", "until", "reason"}

func (n policyKind) list(a *cmdutil.App) *cobra.Command {
	run := func(cmd *cobra.Command, _ []string) error {
		items, err := signing.PolicyItems(cmd.Context(), a)
		if err != nil {
			return err
		}
		roles := slices.DeleteFunc(slices.Clone(items), func(i policyfile.Item) bool { return i.Type != auth.RoleType })
		items = slices.DeleteFunc(items, func(i policyfile.Item) bool { return i.Type != n.name })
		values := []any{}
		for _, item := range items {
			warnOfItem(a, item, roles)
			values = append(values, item.Value)
		}
		columns := n.columns
		if slices.ContainsFunc(items, policyfile.Item.IsTemporary) {
			columns = slices.Concat(columns, temporaryColumns)
		}
		return a.Print(map[string]any{n.name + "s": values}, func(w io.Writer) {
			output.Row(w, append([]string{"NAME"}, lists.Map(columns, strings.ToUpper)...)...)
			for _, item := range items {
				output.Row(w, cellsOf(item, columns)...)
			}
		})
	}
	return &cobra.Command{Use: "list", Short: "List " + n.name + "s", Example: "  dsvctl " + n.name + " list", Args: cmdutil.Args(0, 0), RunE: run}
}

func (n policyKind) show(a *cmdutil.App) *cobra.Command {
	run := func(cmd *cobra.Command, list []string) error {
		item, all, err := n.find(cmd.Context(), a, list[0])
		if err != nil {
			return err
		}
		warnOfItem(a, item, all)
		noteAdmittedJobs(a, item.Ref, policyfile.AdmittedJobs(item))
		return a.Print(item.Value, func(w io.Writer) {
			output.Row(w, "name", item.Path)
			for _, f := range item.Fields {
				output.Row(w, f.Name, f.Value)
			}
			output.Row(w, "id", item.ID)
			output.Row(w, "revision", strconv.FormatUint(item.Revision, 10))
			output.Row(w, "updated", output.FormatTime(item.Updated)+" by "+item.UpdatedBy)
		})
	}
	return &cobra.Command{Use: "show " + n.arg, Short: "Show " + n.one, Args: cmdutil.Args(1, 1), RunE: run}
}

// reviewChange warns of what a change adds that may not work as it appears to, also in the bindings whose roles it changes.
// If that grants more than it seems to, it asks for name. kept are those of the current items that are not deleted.
func reviewChange(q *cmdutil.Question, name string, current, kept []policyfile.Item, wanted ...policyfile.Item) error {
	after := policyfile.Merge(kept, wanted)
	for _, item := range wanted {
		for _, warning := range item.Warnings {
			q.App.Note("warning: %v: %s", item.Ref, warning)
		}
	}
	leaks := policyfile.Check(policyfile.Leaks).Added(current, after, wanted)
	for _, warning := range append(policyfile.Check(policyfile.RuleWarnings).Added(current, after, wanted), leaks...) {
		q.App.Note("warning: %s", warning)
	}
	if len(leaks) == 0 {
		return nil
	}
	return q.Ask(name, "this change grants more than it seems to, as shown above. Correct it, or confirm that it is meant")
}

// warnOfItem warns where an item may not work as it appears to. others has its roles, as far as they are known.
func warnOfItem(a *cmdutil.App, item policyfile.Item, others []policyfile.Item) {
	if item.Orphan {
		a.Note("warning: the %v admits nobody, because its role or its issuer was deleted: update or delete it", item.Ref)
		return
	}
	for _, role := range item.DeletedRoles {
		a.Note("warning: the %v has lost its role %s, which was deleted: update it", item.Ref, role)
	}
	for _, warning := range slices.Concat(item.Warnings, policyfile.RuleWarnings(item, others), policyfile.Leaks(item, others)) {
		a.Note("warning: %v: %s", item.Ref, warning)
	}
}

// find returns the item with a path, and all items of the cluster.
func (n policyKind) find(ctx context.Context, a *cmdutil.App, path string) (item policyfile.Item, all []policyfile.Item, err error) {
	if all, err = signing.PolicyItems(ctx, a); err != nil {
		return item, nil, err
	}
	ref := policyfile.Ref{Type: n.name, Path: path}
	i := slices.IndexFunc(all, func(item policyfile.Item) bool { return item.Ref == ref })
	if i < 0 {
		return item, nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no "+ref.String()+": see dsvctl "+n.name+" list")
	}
	return all[i], all, nil
}

// cellsOf returns an item's line in a list.
func cellsOf(item policyfile.Item, columns []string) []string {
	cells := []string{item.Path}
	for _, column := range columns {
		var values []string
		for _, f := range item.Fields {
			if f.Name == column {
				values = append(values, f.Value)
			}
		}
		cells = append(cells, strings.Join(values, " "))
	}
	return cells
}
