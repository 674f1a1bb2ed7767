package secretcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func (o *rollbackOptions) ofNamespace(a *cmdutil.App, cmd *cobra.Command, c *client.Client, ns dsv.Namespace) error {
	if o.At.IsZero() {
		return cmdutil.Usage("give --at with the time to go back to. To see the changes: dsvctl secret history " + ns.String() + ": lists the changes")
	}
	if err := secretio.RefuseEmptyLists(cmd); err != nil {
		return err
	}
	if err := a.AnnounceChange(cmd.Context(), c, ns); err != nil {
		return err
	}
	ctx := cmd.Context()
	at := dsv.Time{Time: o.At.Time}
	r := transfer.Rollback{Undo: transfer.Undo{Client: c, Note: a.Note}, Namespace: ns, At: at.Time, Except: o.except}
	defer r.Wipe()
	if err := r.Plan(ctx); err != nil {
		return err
	}
	if r.Partial {
		a.Note("WARNING: this token may list only a part of %s, and the rest stays as it is", ns)
	}
	if err := printSteps(a, r.Steps, describeRollback); err != nil {
		return err
	}
	if err := r.Refusal(); err != nil {
		return err
	}
	if err := noteSteps(ctx, a, c, r.Steps); err != nil {
		return err
	}
	count := output.Pluralize(len(r.Writes()), "secret")
	switch n := len(r.Transactions()); {
	case n == 0:
		a.Note("nothing in %s needs to be rolled back to %s", ns, output.FormatTime(at))
		return nil
	case n > 1:
		a.Note("WARNING: this takes %d transactions, so programs may see a partial rollback. If it stops, repeat it with --at %s", n, at)
	}
	if o.dryRun {
		a.Note("would roll back %s to %s", count, output.FormatTime(at))
		return nil
	}
	if err := o.question.Ask(ns.String(), "this rolls back %s to %s in %s", count, output.FormatTime(at), a.ClusterName()); err != nil {
		return err
	}
	if err := r.Run(ctx); err != nil {
		a.Note("to try again: %s", followUp(cmd, "rollback %s: --at %s", ns, at))
		return err
	}
	a.Note("rolled back %s. To undo that: %s", count, followUp(cmd, "rollback %s: --at %s", ns, r.Before))
	return nil
}

func describeRollback(s transfer.Step) string {
	switch {
	case s.Action == dsv.StepDelete:
		return "it had no value then"
	case s.Current == 0:
		return fmt.Sprintf("version %d", s.Version)
	}
	return fmt.Sprintf("version %d, in place of %d", s.Version, s.Current)
}

type undeleteOptions struct {
	treeOptions
	since cmdutil.Instant
}

func (o *undeleteOptions) undeleteTree(a *cmdutil.App, cmd *cobra.Command, name string) (err error) {
	ctx := cmd.Context()
	u := transfer.Undeletion{Undo: transfer.Undo{Note: a.Note}, Since: o.since.Time}
	if u.Namespace, err = dsv.ParseNamespace(name); err != nil {
		return err
	}
	if u.Client, err = a.Client(); err != nil {
		return err
	}
	if u.Rights, err = lookup.Rights(ctx, u.Client); err != nil {
		return err
	}
	if err := u.Plan(ctx); err != nil {
		return err
	}
	err = printSteps(a, u.Steps, func(s transfer.Step) string {
		d := u.Deletes[s.Path]
		return "deleted at " + output.FormatTime(d.At) + " by " + cmp.Or(d.AuthorName, d.Author, "an unknown caller")
	})
	if err != nil {
		return err
	}
	if u.Skipped > 0 {
		a.Note("note: this leaves out %s (deleted separately, destroyed or expired)", output.Pluralize(u.Skipped, "secret"))
	}
	if !u.Latest.IsZero() {
		a.Note("WARNING: this undoes several separate deletes, and a rollback may have made some of them on purpose. "+
			"For only the latest: %s", followUp(cmd, "undelete -r %s: --since %s", name, dsv.Time{Time: u.Latest}))
	}
	if err := noteSteps(ctx, a, u.Client, u.Steps); err != nil {
		return err
	}
	count := output.Pluralize(len(u.Writes()), "secret")
	switch {
	case len(u.Writes()) == 0:
		a.Note("nothing to undelete in or below %s; to look further back, give --since", name)
		return nil
	case o.dryRun:
		a.Note("would undelete %s", count)
		return nil
	}
	if o.since.IsZero() || o.question.IsTyped() { // With --since, scripts need no --yes.
		if err := o.question.Ask(name, "this undeletes %s in %s", count, a.ClusterName()); err != nil {
			return err
		}
	}
	if err := u.Run(ctx); err != nil {
		a.Note("to try again: %s", followUp(cmd, "undelete -r %s: --since %s", name, dsv.Time{Time: u.Since}))
		return err
	}
	a.Note("undeleted %s", count)
	return nil
}

// noteSteps says which values of lower layers a plan would override or uncover.
func noteSteps(ctx context.Context, a *cmdutil.App, c *client.Client, steps []transfer.Step) error {
	paths := func(deletes bool) []dsv.Path {
		return lists.FilterMap(steps, func(s transfer.Step) (dsv.Path, bool) {
			return s.Path, s.Op != nil && (s.Action == dsv.StepDelete) == deletes
		})
	}
	overrides, err := secretio.FindOverrides(ctx, a, c, paths(false)...)
	if err != nil {
		return err
	}
	overrides.Note(a, "would override")
	return secretio.NoteRemoval(ctx, a, c, dsv.OpDelete, paths(true)...)
}

// printSteps shows a plan. describe returns the detail of a step that writes.
func printSteps(a *cmdutil.App, steps []transfer.Step, describe func(transfer.Step) string) error {
	type row struct {
		Namespace string `json:"namespace"`
		dsv.RollbackStep
	}
	rows := []row{}
	for _, s := range steps {
		shown := dsv.RollbackStep{Key: s.Key, Action: s.Action, Version: s.Version, Current: s.Current, Reason: s.Reason, Detail: s.Detail}
		if s.Op != nil {
			shown.Detail = describe(s)
			switch {
			case s.Detail != "":
				shown.Detail += "; " + s.Detail
			case !s.Op.Expires.IsZero():
				shown.Detail += "; expires " + output.FormatTime(s.Op.Expires)
			}
		}
		rows = append(rows, row{s.Path.NS.String(), shown})
	}
	return a.Print(map[string]any{"steps": rows}, func(w io.Writer) {
		for _, r := range rows {
			output.Row(w, string(r.Action), r.Namespace+":"+r.Key, r.Detail)
		}
	})
}

// followUp returns a dsvctl secret command for the user to paste. It repeats the flags that choose the cluster, the
// token and the keys, without which it could act on other secrets.
func followUp(cmd *cobra.Command, format string, list ...any) string {
	words := []string{"dsvctl secret", fmt.Sprintf(format, list...)}
	for _, name := range []string{"except", "environment", "context", "addr", "ca", "token-file"} {
		if !cmd.Flags().Changed(name) {
			continue
		}
		value := cmd.Flag(name).Value
		text := value.String()
		if several, ok := value.(pflag.SliceValue); ok {
			text = strings.Join(several.GetSlice(), ",")
		}
		words = append(words, "--"+name, setup.ShellWord(text))
	}
	return strings.Join(words, " ")
}
