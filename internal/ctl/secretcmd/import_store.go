package secretcmd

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
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

// storeOptions are the flags of the commands that store many secrets.
type storeOptions struct {
	update, dryRun bool
	question       cmdutil.Question

	overriding []string // describes the values of lower layers that new secrets replace
}

func (o *storeOptions) register(cmd *cobra.Command) {
	secretio.UpdateFlag(cmd, &o.update)
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "store nothing, and list what would be new, changed or the same")
}

// storeAll stores secrets below ns, or prints what that would do.
func (o *storeOptions) storeAll(
	ctx context.Context, a *cmdutil.App, c *client.Client, from, ns string, all transfer.Secrets, attrs map[string]transfer.Attributes,
) error {
	target := transfer.Target{Client: c, Namespace: ns, Update: o.update, Note: a.Note}
	return o.storeConfirmed(ctx, a, target, from, all, attrs, nil)
}

// apply stores a plan unless this is a dry run, and prints its rows and those of the secrets that were left alone.
func (o *storeOptions) apply(ctx context.Context, a *cmdutil.App, c *client.Client, plan *transfer.Plan, kept []dsv.Reference) error {
	var hidden map[string]string
	if o.dryRun {
		hidden = secretio.NotePlannedOverrides(ctx, a, c, plan.Rows...)
	} else {
		if err := plan.Store(ctx); err != nil {
			return err
		}
		secretio.NoteOverrides(ctx, a, c, plan.Rows...)
	}
	type row struct {
		dsv.Reference
		Overrides string `json:"overrides,omitempty"` // the lower layer whose value it would hide
	}
	rows := lists.Map(slices.Concat(plan.Rows, kept), func(r dsv.Reference) row { return row{r, hidden[r.Reference]} })
	return a.Print(map[string]any{"secrets": rows}, func(w io.Writer) {
		if !o.dryRun { // The notes have shown the result.
			return
		}
		for _, r := range rows {
			cells := []string{r.State, r.Reference.Reference}
			if r.Overrides != "" {
				cells = append(cells, "overrides "+r.Overrides)
			}
			output.Row(w, cells...)
		}
	})
}

// storeConfirmed checks and stores many secrets. An interactive command asks before it replaces values.
func (o *storeOptions) storeConfirmed(
	ctx context.Context, a *cmdutil.App, target transfer.Target, from string, all transfer.Secrets, attrs map[string]transfer.Attributes, kept []dsv.Reference,
) error {
	to := cmp.Or(target.Namespace, "/")
	a.AnnounceChange(to)
	plan, err := target.Check(ctx, from, all, attrs)
	if err != nil {
		return err
	}
	replaced := replacedBy(plan)
	lines := slices.Concat(replaced, o.overriding)
	if len(lines) == 0 || !o.question.IsTyped() {
		return o.apply(ctx, a, target.Client, plan, kept)
	}
	a.Note("%s", strings.Join(lines, "\n"))
	if err := o.question.Ask(to, "this replaces %s in %s", output.Pluralize(len(lines), "value"), a.ClusterName()); err != nil {
		return err
	}
	target.Note = func(string, ...any) {} // The first check has given the warnings.
	now, err := target.Check(ctx, from, all, attrs)
	if err != nil {
		return err
	}
	if !slices.Equal(replacedBy(now), replaced) {
		return dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, to+" has changed while dsvctl waited for your answer, so nothing was stored: "+
			"run the command again")
	}
	return o.apply(ctx, a, target.Client, plan, kept)
}

// replacedBy names the live versions that a plan replaces.
func replacedBy(plan *transfer.Plan) []string {
	return lists.FilterMap(plan.Rows, func(r dsv.Reference) (string, bool) {
		return fmt.Sprintf("replace %s version %d", r.Reference, r.Version), r.State == dsv.RefChanged
	})
}
