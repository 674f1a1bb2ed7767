package secretcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

// treeOptions are the flags of the commands that delete, purge, move or undelete many secrets.
type treeOptions struct {
	recursive, dryRun bool
	question          cmdutil.Question
}

func (o *treeOptions) register(a *cmdutil.App, cmd *cobra.Command, recursiveUsage string) {
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, recursiveUsage)
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only show what would be done")
	o.question.Register(a, cmd)
}

// removesTrees gives --recursive to a command that deletes or purges one secret.
func (o *treeOptions) removesTrees(a *cmdutil.App, cmd *cobra.Command, kind dsv.OpKind) {
	const recursiveUsage = "all secrets in and below the namespace NS; it lists them, and asks"
	o.takesTrees(a, cmd, recursiveUsage, func(name string) error { return o.removeTree(a, cmd, name, kind) })
}

// takesTrees gives --recursive to a command for one secret. With that flag, it calls onTree with the namespace.
func (o *treeOptions) takesTrees(a *cmdutil.App, cmd *cobra.Command, recursiveUsage string, onTree func(name string) error) {
	o.register(a, cmd, recursiveUsage)
	onSecret := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		name, hasColon := strings.CutSuffix(list[0], ":")
		switch {
		case !o.recursive && o.dryRun:
			return cmdutil.Usage("--dry-run needs --recursive")
		case !o.recursive && cmd.Flags().Changed("since"):
			return cmdutil.Usage("--since needs --recursive")
		case !o.recursive && hasColon:
			return cmdutil.Usage("the key is missing after " + list[0] + " For a whole namespace, give --recursive")
		case !o.recursive:
			return onSecret(cmd, list)
		case strings.Contains(name, ":"):
			return cmdutil.Usage("--recursive takes a namespace, and " + name + " is one secret")
		case !hasColon && !strings.Contains(name, "/") && a.Settings.Namespace != "":
			return cmdutil.Usage(name + " is ambiguous, because it could mean a part of " + a.Settings.Namespace +
				": write the whole namespace, with a colon at its end")
		}
		if err := cmdutil.RefuseFlags(cmd, "is for one secret, and cannot be combined "+
			"with --recursive", "versions", "expires", "if-version", "idempotency-key"); err != nil {
			return err
		}
		c, err := a.Client()
		if err != nil {
			return err
		}
		if err := a.AnnounceTreeChange(cmd.Context(), c, name); err != nil {
			return err
		}
		return onTree(name)
	}
}

func (o *treeOptions) removeTree(a *cmdutil.App, cmd *cobra.Command, name string, kind dsv.OpKind) (err error) {
	ctx := cmd.Context()
	r := transfer.Removal{Purge: kind == dsv.OpPurge, Note: a.Note}
	if r.Namespace, err = dsv.ParseNamespace(name); err != nil {
		return err
	}
	if r.Client, err = a.Client(); err != nil {
		return err
	}
	if r.Rights, err = lookup.Rights(ctx, r.Client); err != nil {
		return err
	}
	if err := r.Plan(ctx); err != nil {
		return err
	}
	names := lists.Map(r.Secrets, func(l migrate.Listed) dsv.Name { return l.Name })
	err = a.Print(dsv.Names{Namespace: name, Names: names}, func(w io.Writer) { nameRows(w, names, nameColumns{namespace: true}) })
	if err != nil {
		return err
	}
	paths := lists.Map(r.Secrets, func(l migrate.Listed) dsv.Path { return l.Path })
	if err := secretio.NoteRemoval(ctx, a, r.Client, kind, paths...); err != nil {
		return err
	}
	count := output.Pluralize(len(names), "secret")
	if o.dryRun {
		a.Note("would %s %s", kind, count)
		return nil
	}
	effect := fmt.Sprintf("this deletes %s in %s", count, a.ClusterName())
	if r.Purge {
		effect = fmt.Sprintf("this purges %s in %s, and cannot be undone", count, a.ClusterName())
	}
	if err := o.question.Ask(name, "%s", effect); err != nil {
		return err
	}
	err = r.Run(ctx)
	if err == nil {
		a.Note("%s %s", r.Outcome(), count)
	}
	if !r.Since.IsZero() {
		a.Note("to undo that: %s", followUp(cmd, "undelete -r %s: --since %s", name, r.Since))
	}
	return err
}
