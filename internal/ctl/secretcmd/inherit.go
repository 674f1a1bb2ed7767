package secretcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
)

type inheritOptions struct {
	dsv.InheritsRequest
	none     bool
	question cmdutil.Question
}

func nsInherit(a *cmdutil.App) *cobra.Command {
	var o inheritOptions
	cmd := a.Remote(&cobra.Command{
		Use: "inherit NS [LAYER…]", Short: "Show or set the namespaces from which an environment inherits", Args: cmdutil.Args(1, 1<<20),
		Long: `Record that NS inherits the secrets of other namespaces, its layers. Every
client then reads NS as an environment: each secret comes from NS, or else from
the last LAYER that has it. The list replaces the earlier one, and what a layer
inherits itself does not count. Without LAYER, show the list.

The command shows which values change, and asks. It needs the read right on
every layer, and the rights to change the limits of NS. Inheriting grants no
right, so the command refuses while a reader of NS could not read every layer.
It also refuses a layer that has never had a secret, unless that is an
environment itself.`,
		Example:           "  dsvctl ns inherit shop/prod shop/base\n  dsvctl ns inherit shop/prod shop/base shop/eu --dry-run",
		ValidArgsFunction: lookup.CompleteNamespaces(a),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ns, err := namespaceArg(a, list[0])
		if err != nil {
			return err
		}
		for _, name := range strings.FieldsFunc(strings.Join(list[1:], ","), func(r rune) bool { return r == ',' }) {
			layer, err := namespaceArg(a, strings.TrimSpace(name))
			if err != nil {
				return err
			}
			o.Inherits = append(o.Inherits, layer)
		}
		switch {
		case slices.Contains(list, ""):
			return cmdutil.Usage("a layer is empty: is a variable not set? Give it a value, or leave it out")
		case len(o.Inherits) > 0 && (o.none || o.Remove):
			return cmdutil.Usage("--none and --remove take no layers")
		}
		if err := dsv.CheckInherits(ns, o.Inherits); err != nil {
			return err
		}
		if len(o.Inherits) > 0 || o.none || o.Remove {
			return o.set(cmd.Context(), a, c, ns)
		}
		record, err := c.Inheritance(cmd.Context(), ns, nil)
		if err != nil {
			return err
		}
		return a.Print(record, func(w io.Writer) { output.Row(w, ns.String()+" "+describeInherits(record.Recorded, record.Inherits)) })
	})
	cmd.Flags().BoolVar(&o.none, "none", false, "make NS an environment that inherits nothing")
	cmd.Flags().BoolVar(&o.Remove, "remove", false, "make NS a plain namespace again")
	cmd.MarkFlagsMutuallyExclusive("none", "remove")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show which values would change")
	return o.question.Register(a, cmd)
}

func (o *inheritOptions) set(ctx context.Context, a *cmdutil.App, c *client.Client, ns dsv.Namespace) error {
	trial := o.InheritsRequest
	trial.DryRun = true
	plan, err := c.SetInherits(ctx, ns, trial, nil)
	if err != nil {
		return err
	}
	if len(plan.Unused) > 0 {
		return request.WithOp(layers.UnusedLowerLayer(plan.Unused[0]), "set inherits", ns.String())
	}
	if err := a.Print(plan, func(w io.Writer) { keyEffectRows(w, plan.Keys) }); err != nil {
		return err
	}
	count := output.Pluralize(len(plan.Keys), "value")
	if o.DryRun {
		a.Note("would change %s", count)
		return nil
	}
	old, err := c.Inheritance(ctx, ns, nil)
	if err != nil {
		return err
	}
	if old.Recorded != plan.Recorded || !slices.Equal(old.Inherits, plan.Inherits) {
		if err := o.confirm(ctx, a, c, trial, plan); err != nil {
			return err
		}
		if _, err := c.SetInherits(ctx, ns, o.InheritsRequest, nil); err != nil {
			return err
		}
	}
	a.Note("%s %s", ns, describeInherits(plan.Recorded, plan.Inherits))
	return nil
}

// confirm asks about the plan that a trial has given, and refuses if that is outdated after the answer.
func (o *inheritOptions) confirm(ctx context.Context, a *cmdutil.App, c *client.Client, trial dsv.InheritsRequest, plan dsv.InheritsResult) error {
	ns := plan.Namespace
	count := output.Pluralize(len(plan.Keys), "value")
	if err := o.question.Ask(ns.String(), "this changes the layers and %s of %s in %s", count, ns, a.ClusterName()); err != nil {
		return err
	}
	if !o.question.Prompts() {
		return nil
	}
	now, err := c.SetInherits(ctx, ns, trial, nil)
	if err == nil && !slices.Equal(now.Keys, plan.Keys) {
		return dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch,
			"the layers have changed while dsvctl waited for your answer, so nothing was recorded: run the command again")
	}
	return err
}

func keyEffectRows(w io.Writer, keys []dsv.KeyEffect) {
	if len(keys) > 0 {
		output.Row(w, "KEY", "BEFORE", "AFTER")
	}
	for _, k := range keys {
		after := cmp.Or(k.After.String(), "-")
		if k.Fault != "" {
			after = "cannot be read: " + k.Fault
		}
		output.Row(w, k.Key.String(), cmp.Or(k.Before.String(), "-"), after)
	}
}

// describeInherits continues a sentence that begins with the namespace.
func describeInherits(isRecorded bool, inherits []dsv.Namespace) string {
	if !isRecorded {
		return "is not a recorded environment"
	}
	return "inherits from " + cmp.Or(strings.Join(lists.Map(inherits, dsv.Namespace.String), ", "), "no other namespace")
}
