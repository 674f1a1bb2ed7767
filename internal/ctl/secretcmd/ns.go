package secretcmd

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

// NewNamespace returns the command dsvctl ns.
func NewNamespace(a *cmdutil.App) *cobra.Command {
	var o dsv.ListOptions
	var read secretio.ReadOptions
	cmd := a.Remote(&cobra.Command{
		Use: "list [NS]", Short: "List the namespaces that have secrets: all, or NS and those below it", Args: cmdutil.Args(0, 1),
		ValidArgsFunction: lookup.CompleteNamespaces(a),
		Example:           "  dsvctl ns list\n  dsvctl ns list team-a:",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		o.Prefix, o.Consistency = strings.Trim(cmdutil.BareNamespace(cmp.Or(append(list, a.Flags.Namespace)...)), "/"), read.Consistency
		all, err := migrate.Namespaces(cmd.Context(), c, o)
		if err != nil {
			return err
		}
		if err := warnOfProtected(cmd.Context(), a, c, o.Prefix); err != nil {
			return err
		}
		if len(all) == 0 {
			a.Note("no namespaces found: a namespace exists as soon as it has a secret")
		}
		return a.Print(dsv.Namespaces{Namespaces: all}, func(w io.Writer) {
			for _, ns := range all {
				output.Row(w, ns)
			}
		})
	})
	cmd.Flags().BoolVar(&o.Deleted, "deleted", false, "also those that have only deleted secrets")
	read.ConsistencyFlag(cmd)
	return cmdutil.Group("ns", "Find namespaces, and set their layers and limits", cmd, nsInherit(a), nsLimits(a))
}

func nsLimits(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "limits NS", Short: "Show or set the limits of all secrets in and below a namespace", Args: cmdutil.Args(1, 1),
		Long:              "Show the limits of a namespace, or set those that are given.\n\n" + limitsHelp + "\n\n" + lockHelp,
		Example:           "  dsvctl ns limits team-a --max-versions 10\n  dsvctl ns limits team-a/prod --no-destroy",
		ValidArgsFunction: lookup.CompleteNamespaces(a),
	}
	given := limitFlags(cmd)
	var q cmdutil.Question
	q.Register(a, cmd)
	noDestroy := cmd.Flags().Bool("no-destroy", false, "lock it, so that no version is destroyed or purged; --no-destroy=false unlocks it")
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ns, err := namespaceArg(a, list[0])
		if err != nil {
			return err
		}
		change, err := given()
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("no-destroy") {
			change.NoDestroy = noDestroy
		}
		if change != (dsv.LimitsChange{}) {
			if err := a.AnnounceTreeChange(cmd.Context(), c, ns.String()); err != nil {
				return err
			}
		}
		if err := confirmLimits(cmd.Context(), q, c, dsv.Path{NS: ns}, change); err != nil {
			return err
		}
		var l dsv.NamespaceLimits
		if change == (dsv.LimitsChange{}) {
			l, err = c.Limits(cmd.Context(), ns, nil)
		} else {
			l, err = c.SetLimits(cmd.Context(), ns, change, nil)
		}
		if err != nil {
			return err
		}
		noteTrimming(a.Note, change, l.Effective)
		if change.NoDestroy != nil && !*noDestroy && l.LockedBy != "" {
			a.Note("WARNING: %s stays locked, because %s is locked", ns, l.LockedBy)
		}
		return a.Print(l, func(w io.Writer) { limitRows(w, l.Limits, l.Effective) })
	})
}

// namespaceArg reads an argument NS or NS:.
func namespaceArg(a *cmdutil.App, arg string) (dsv.Namespace, error) {
	name := strings.Trim(cmdutil.BareNamespace(arg), "/")
	if err := a.RefuseEnvironment(name + ":"); err != nil {
		return dsv.Namespace{}, err
	}
	return dsv.ParseNamespace(name)
}

// warnOfProtected warns if a list of a tree leaves out protected prefixes.
func warnOfProtected(ctx context.Context, a *cmdutil.App, c *client.Client, tree string) error {
	view, err := preflight.FetchProtection(ctx, c)
	lookup.WarnOfHidden(a, view, tree)
	return err
}
