package secretcmd

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

// syncOptions are the flags of an import from another cluster.
type syncOptions struct {
	prune, verify, dropDeleted bool
	revive                     []string
}

func (o *syncOptions) given() bool { return o.prune || o.verify || len(o.revive) > 0 }

func (o *syncOptions) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.prune, "prune", false, "with dsv:CONTEXT, also delete, destroy and purge here what is gone at the source")
	cmd.Flags().StringSliceVar(&o.revive, "revive", nil, "with dsv:CONTEXT, import these names or patterns although they were purged or moved here")
	cmd.Flags().BoolVar(&o.verify, "verify", false, "with dsv:CONTEXT, compare every value that earlier runs have imported")
	cmd.Flags().BoolVar(&o.dropDeleted, "drop-deleted-versions", false, "with --history, accept that deleted versions are imported without their values")
}

// importCluster imports from CONTEXT[/NAMESPACE].
func (o *importOptions) importCluster(ctx context.Context, a *cmdutil.App, c *client.Client, from string) error {
	name, tree, _ := strings.Cut(strings.TrimSuffix(cmdutil.BareNamespace(from), "/"), "/")
	switch {
	case name == "":
		return cmdutil.Usage("name the source like dsv:CONTEXT or dsv:CONTEXT/NAMESPACE: see dsvctl context list")
	case !o.history:
		return cmdutil.Usage("an import from another cluster always includes all versions: give --history")
	}
	source, err := a.ContextClient(name, o.sourceToken)
	if err != nil {
		return err
	}
	defer source.Close()
	s := transfer.Sync{
		Source:      source,
		Target:      c,
		From:        tree,
		To:          strings.Trim(cmp.Or(a.FlagNamespace(), tree), "/"), // A default must not move a cluster below one namespace.
		Except:      o.except,
		Revive:      o.sync.revive,
		DropDeleted: o.sync.dropDeleted,
		Prune:       o.sync.prune,
		Verify:      o.sync.verify,
		DryRun:      o.dryRun,
		Note:        a.Note,
	}
	if err := a.AnnounceTreeChange(ctx, c, s.To); err != nil {
		return err
	}
	if err := confirmPruning(ctx, o.question, s, name); err != nil {
		return err
	}
	s.Confirm = func(arrivals transfer.Arrivals) error { return o.confirmOverrides(ctx, a, c, arrivals) }
	err = s.Run(ctx)
	printsChanges := o.dryRun || a.Flags.WantsData()
	if !printsChanges || err != nil && len(s.Changes) == 0 {
		return err
	}
	plan := map[string]any{"secrets": append([]transfer.SyncChange{}, s.Changes...)}
	printErr := a.Print(plan, func(w io.Writer) {
		for _, change := range s.Changes {
			output.Row(w, change.State, change.Secret, output.Pluralize(change.Versions, "new version"), output.Pluralize(change.Destroyed, "destroyed version"))
		}
	})
	return cmp.Or(err, printErr)
}

// confirmPruning makes a dry run, and asks if the real one would destroy something. source is the name to type.
func confirmPruning(ctx context.Context, q cmdutil.Question, trial transfer.Sync, source string) error {
	if !trial.Prune || q.IsWaived() {
		return nil
	}
	trial.DryRun = true
	trial.Verify = false
	trial.Note = func(format string, list ...any) {
		if _, isProgress := output.ProgressOf(list); isProgress { // The real run gives the other notes.
			q.App.Note(format, list...)
		}
	}
	// Faults of single secrets do not keep the others from coming, and the real run reports them.
	if err := trial.Run(ctx); err != nil && len(dsv.AsError(err).Faults) == 0 {
		return err
	}
	affected := lists.FilterMap(trial.Changes, func(c transfer.SyncChange) (string, bool) { return c.Secret, c.Destroys() })
	if len(affected) == 0 {
		return nil
	}
	q.App.Note("--prune destroys versions of:\n  %s", strings.Join(affected, "\n  "))
	return q.Ask(source, "pruning %s in %s cannot be undone", output.Pluralize(len(affected), "secret"), q.App.ClusterName())
}
