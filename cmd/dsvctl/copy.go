package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/transfer"
)

// storeOptions are the flags of the commands that store many secrets.
type storeOptions struct {
	update, dry bool
	question    question
}

func (o *storeOptions) register(cmd *cobra.Command) {
	updateFlag(cmd, &o.update)
	cmd.Flags().BoolVar(&o.dry, "dry-run", false, "store nothing, and list what would be new, changed or the same")
}

// storeAll stores secrets below ns, or prints what that would do.
func (o *storeOptions) storeAll(
	ctx context.Context, a *app, c *client.Client, from, ns string, all transfer.Secrets, attrs map[string]transfer.Attributes,
) error {
	target := transfer.Target{Client: c, Namespace: ns, Update: o.update, Note: a.Note}
	return o.storeAsking(ctx, a, target, from, all, attrs, nil)
}

// carryOut stores a plan unless this is a dry run, and prints its rows and those of the secrets that were left alone.
func (o *storeOptions) carryOut(ctx context.Context, a *app, c *client.Client, plan *transfer.Plan, kept []dsv.Reference) error {
	if !o.dry {
		if err := plan.Store(ctx); err != nil {
			return err
		}
		tellOverrides(ctx, a, c, plan.Rows...)
	}
	rows := slices.Concat(plan.Rows, kept)
	return a.Print(map[string]any{"secrets": rows}, func(w io.Writer) {
		if !o.dry { // The notes have told the result.
			return
		}
		for _, r := range rows {
			output.Row(w, r.State, r.Reference)
		}
	})
}

type copyOptions struct {
	readOptions
	storeOptions
	chosen         transfer.Selection
	below, missing bool
}

func secretCopy(a *app) *cobra.Command {
	var o copyOptions
	cmd := a.Remote(&cobra.Command{
		Use: "copy FROM TO", Short: "Copy a secret, or all of a namespace", Args: args(2, 2), ValidArgsFunction: completeKeys(a),
		Long: `Copy the current value of a secret ([NS:]KEY), or of every secret of a namespace
(NS: with the colon). The history is not copied: dsvctl secret move takes it
along. An interrupted run can be repeated.

Nothing is stored if the target has another value for a key. --missing adds only
the keys that it lacks, and --only and --except choose keys. --update replaces
values, and asks first when you copy a whole namespace at a terminal.`,
		Example: "  dsvctl secret copy team-a/app:DB_PASSWORD team-a/jobs:\n  dsvctl secret copy shop/staging: shop/prod: --missing\n" +
			"  dsvctl secret copy shop/staging: shop/prod: --only 'MAIL_*' --update",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		from, whole := strings.CutSuffix(list[0], ":")
		to, sameKeys := strings.CutSuffix(list[1], ":")
		if whole && !sameKeys || o.below && !whole || from == "" || to == "" {
			return usage("a whole namespace is written with a colon at its end, in FROM and in TO: team-a/app:")
		}
		if err := cmp.Or(needsColon(list[0]), needsColon(list[1]), refuseEmptyLists(cmd)); err != nil {
			return err
		}
		switch {
		case o.missing && o.update:
			return usage("--missing keeps the values of the target, and --update replaces them: give one of the two")
		case o.below && copiesIntoItself(from, to):
			return usage(to + " lies below " + from + ", so each run would copy the copy: take another namespace")
		case whole:
			return o.copyNamespace(cmd.Context(), a, c, from, to)
		}
		source, err := a.Path(from)
		if err = cmp.Or(err, refuseFlags(cmd, "is for a whole namespace, which ends with a colon", "only", "except")); err != nil {
			return err
		}
		if sameKeys {
			to += ":" + source.Key.String()
		}
		target, err := a.Path(to)
		if err != nil {
			return err
		}
		return o.copySecret(cmd.Context(), a, c, source, target)
	})
	cmd.Flags().BoolVarP(&o.below, "recursive", "r", false, "also the namespaces below")
	cmd.Flags().BoolVar(&o.missing, "missing", false, "only keys that the target lacks; those that were deleted there stay deleted")
	o.question.Register(a, cmd)
	selectionFlags(cmd, &o.chosen)
	o.AtFlag(cmd, "the values of that time")
	o.storeOptions.register(cmd)
	return cmd
}

func (o *copyOptions) copySecret(ctx context.Context, a *app, c *client.Client, from, to dsv.Path) error {
	found, err := o.Get(ctx, a, c, from, 0)
	if err != nil {
		return err
	}
	target := transfer.Target{Client: c, Namespace: to.NS.String(), CopiedFrom: from.NS.String(), Update: o.update, Note: a.Note}
	key := to.Key.String()
	_, kept, err := o.leaveExisting(ctx, target, []string{key})
	if err != nil {
		return err
	}
	all := transfer.Secrets{}
	if len(kept) == 0 {
		a.Note("copying %s to %s", from, to)
		all[key] = found.Value
	}
	plan, err := target.Check(ctx, from.String(), all, map[string]transfer.Attributes{key: transfer.AttributesOf(found)})
	if err != nil {
		return err
	}
	return o.carryOut(ctx, a, target.Client, plan, kept)
}

func (o *copyOptions) copyNamespace(ctx context.Context, a *app, c *client.Client, from, to string) error {
	names, err := o.SelectNames(ctx, a, c, from, o.below, o.chosen)
	if err != nil {
		return err
	}
	target := transfer.Target{Client: c, Namespace: to, CopiedFrom: from, Update: o.update, Selects: true, Note: a.Note}
	names, kept, err := o.leaveExisting(ctx, target, names)
	if err != nil {
		return err
	}
	all, attrs, err := o.ReadNames(ctx, a, c, from, names)
	if err != nil {
		return err
	}
	if len(all)+len(kept) == 0 {
		return o.NothingIn(from)
	}
	return o.storeAsking(ctx, a, target, from, all, attrs, kept)
}

// storeAsking checks and stores many secrets. A typed command asks before it replaces values.
func (o *storeOptions) storeAsking(
	ctx context.Context, a *app, target transfer.Target, from string, all transfer.Secrets, attrs map[string]transfer.Attributes, kept []dsv.Reference,
) error {
	to := cmp.Or(target.Namespace, "/")
	plan, err := target.Check(ctx, from, all, attrs)
	if err != nil {
		return err
	}
	replaced := replacedBy(plan)
	if len(replaced) == 0 || !o.question.IsDue() {
		return o.carryOut(ctx, a, target.Client, plan, kept)
	}
	a.Note("%s", strings.Join(replaced, "\n"))
	if err := o.question.Ask(to, "this replaces %s in %s", output.Some(len(replaced), "value"), a.ClusterName()); err != nil {
		return err
	}
	target.Note = func(string, ...any) {} // The first check has given the warnings.
	now, err := target.Check(ctx, from, all, attrs)
	if err != nil {
		return err
	}
	if !slices.Equal(replacedBy(now), replaced) {
		return dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, to+" has changed during the question, so nothing was stored: run the command again")
	}
	return o.carryOut(ctx, a, target.Client, plan, kept)
}

// replacedBy names the live versions that a plan replaces.
func replacedBy(plan *transfer.Plan) []string {
	return lists.Pick(plan.Rows, func(r dsv.Reference) (string, bool) {
		return fmt.Sprintf("replace %s version %d", r.Reference, r.Version), r.State == dsv.RefChanged
	})
}

// leaveExisting applies --missing: see [transfer.Target.Missing].
func (o *copyOptions) leaveExisting(ctx context.Context, target transfer.Target, names []string) ([]string, []dsv.Reference, error) {
	if !o.missing {
		return names, nil, nil
	}
	names, kept, err := target.Missing(ctx, names)
	if len(kept) > 0 {
		target.Note("leaving %s in %s alone", output.Some(len(kept), "secret"), target.Namespace)
	}
	return names, kept, err
}

// copiesIntoItself reports whether a recursive copy would find its own copies the next time. The namespaces are as the
// user has typed them. A copy onto the source itself adds no name, and with --at it brings back earlier values.
func copiesIntoItself(from, to string) bool {
	from = strings.Trim(from, "/")
	to = strings.Trim(to, "/")
	return to != from && dsv.LiesUnder(to, from)
}
