package secretcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/auditcmd"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

func secretDelete(a *cmdutil.App) *cobra.Command {
	var versions []uint
	cmd := writeCommand(a, &cobra.Command{
		Use: "delete ([NS:]KEY | -r NS:)", Short: "Delete a secret; its history stays and undelete brings it back", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl secret delete shop/dev:OLD_KEY\n  dsvctl secret delete -r shop/dev: --dry-run",
	}, printChanged(a, "deleted", &versions), func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		if len(versions) > 0 {
			return c.DeleteVersions(cmd.Context(), p, versionNumbers(versions), o)
		}
		if err := secretio.NoteRemoval(cmd.Context(), a, c, dsv.OpDelete, p); err != nil {
			return dsv.Written{}, err
		}
		return c.Delete(cmd.Context(), p, o)
	})
	cmd.Flags().UintSliceVar(&versions, "versions", nil, "only these versions, which nobody can read until they are undeleted")
	new(treeOptions).removesTrees(a, cmd, dsv.OpDelete)
	return cmd
}

func secretUndelete(a *cmdutil.App) *cobra.Command {
	var versions []uint
	var expires expiry
	var tree undeleteOptions
	cmd := writeCommand(a, &cobra.Command{
		Use: "undelete ([NS:]KEY | -r NS:)", Short: "Bring the last version of a deleted or expired secret back", Args: cmdutil.Args(1, 1),
		Long: `Bring the last version of a deleted or expired secret back. One that has expired
needs --expires, unless a limit gives it more time.

With -r, bring back what was deleted in and below a namespace since the time of
--since, or else the latest series of deletes by one caller. At a terminal, the
command lists the secrets and asks first. Expired, destroyed and stolen values
are not restored. -r needs the list, history and undelete rights.`,
		Example: "  dsvctl secret undelete shop/prod:STRIPE_KEY\n  dsvctl secret undelete -r shop/prod: --since 1h",
	}, printChanged(a, "undeleted", &versions), func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		o.TTL = expires.after
		o.Expires = expires.at
		if len(versions) > 0 {
			return c.UndeleteVersions(cmd.Context(), p, versionNumbers(versions), o)
		}
		overrides, err := secretio.FindOverrides(cmd.Context(), a, c, p)
		if err != nil {
			return dsv.Written{}, err
		}
		overrides.Note(a, "overrides")
		return c.Undelete(cmd.Context(), p, o)
	})
	cmd.Flags().UintSliceVar(&versions, "versions", nil, "these versions instead; name the current one to change its expiry")
	cmd.Flags().Var(&expires, "expires", "when it expires afterwards: "+expiryForms)
	cmd.Flags().Var(&tree.since, "since", "with -r, everything that was deleted since this time")
	tree.takesTrees(a, cmd, "deleted secrets in and below the namespace NS", func(name string) error { return tree.undeleteTree(a, cmd, name) })
	return cmd
}

func secretDestroy(a *cmdutil.App) *cobra.Command {
	var versions []uint
	var all bool
	var q cmdutil.Question
	cmd := writeCommand(a, &cobra.Command{
		Use: "destroy [NS:]KEY (--versions N,… | --all)", Short: "Destroy versions of a secret permanently", Args: cmdutil.Args(1, 1),
		Long: `Destroy versions of a secret permanently. At a terminal, the command first names
those who may still use them.

A password that dsvctl rotate keeps in a rotation record is refused. Purge that
record first, and run dsvctl rotate init after the destroy.`,
		Example: "  dsvctl secret destroy shop/prod:STRIPE_KEY --versions 1,2",
	}, printChanged(a, "destroyed", &versions), func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		if all == (len(versions) > 0) {
			return dsv.Written{}, cmdutil.Usage("name the versions with --versions, or give --all")
		}
		rotationRecords := transfer.RotationRecords{Client: c, Note: a.Note}
		if err := rotationRecords.CheckDestroy(cmd.Context(), p); err != nil {
			return dsv.Written{}, err
		}
		if all || isLiveAmong(cmd.Context(), c, p, versions) {
			if err := secretio.NoteRemoval(cmd.Context(), a, c, dsv.OpDestroy, p); err != nil {
				return dsv.Written{}, err
			}
		}
		if q.Prompts() {
			auditcmd.NoteLastReaders(cmd.Context(), a, c, p, versionNumbers(versions))
		}
		promptedAt, err := confirmLossOf(cmd, q, c, p)
		if err != nil {
			return dsv.Written{}, err
		}
		o = preflight.IfUnchanged(promptedAt, *o)
		if all {
			return c.DestroyAll(cmd.Context(), p, o)
		}
		return c.Destroy(cmd.Context(), p, versionNumbers(versions), o)
	})
	cmd.Flags().UintSliceVar(&versions, "versions", nil, "versions to destroy")
	cmd.Flags().BoolVar(&all, "all", false, "all versions")
	return q.Register(a, cmd)
}

// isLiveAmong reports whether the caller can see that one of the versions is the live one.
func isLiveAmong(ctx context.Context, c *client.Client, p dsv.Path, versions []uint) bool {
	me, err := lookup.Rights(ctx, c)
	if err != nil || !me.VerbsOn(p).Has(auth.List) {
		return false
	}
	page, _ := c.List(ctx, p.NS, &dsv.ListOptions{Prefix: p.Key.String(), Limit: 1})
	return len(page.Names) == 1 && page.Names[0].Key == p.Key.String() && slices.Contains(versions, uint(page.Names[0].Version))
}

func secretPurge(a *cmdutil.App) *cobra.Command {
	var o treeOptions
	cmd := secretio.ChangesSecret(a, &cobra.Command{
		Use: "purge ([NS:]KEY | -r NS:)", Short: "Destroy all versions, and remove the history, labels and limits", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl secret purge shop/dev:OLD_KEY\n  dsvctl secret purge -r shop/dev: --dry-run",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		rotationRecord, err := transfer.RotationRecords{Client: c, Note: a.Note}.ToPurge(cmd.Context(), p)
		if err != nil {
			return err
		}
		hasRotationRecord := !rotationRecord.NS.IsZero()
		if hasRotationRecord {
			a.Note("this also purges its rotation record %s", rotationRecord)
		}
		if err := secretio.NoteRemoval(cmd.Context(), a, c, dsv.OpPurge, p); err != nil {
			return err
		}
		promptedAt, err := confirmLossOf(cmd, o.question, c, p)
		if err != nil {
			return err
		}
		w, err := c.Purge(cmd.Context(), p, preflight.IfUnchanged(promptedAt, client.WriteOptions{}))
		if err != nil {
			return err
		}
		if hasRotationRecord { // It comes second, because the secret may have changed during the question.
			if _, err := c.Purge(cmd.Context(), rotationRecord, nil); err != nil && dsv.KindOf(err) != dsv.KindNotFound {
				a.Note("%s is purged, but its rotation record still has its passwords: run %s", p, followUp(cmd, "purge %s", rotationRecord))
				return err
			}
		}
		return a.Print(w, func(out io.Writer) { output.Row(out, p.String()+" is purged") })
	})
	o.removesTrees(a, cmd, dsv.OpPurge)
	return cmd
}

// printChanged returns the printer of a command that puts versions into a state. Without versions, destroy takes
// all of them, and the others take the last one.
func printChanged(a *cmdutil.App, state string, versions *[]uint) func(dsv.Path, dsv.Written, error) error {
	return func(p dsv.Path, w dsv.Written, err error) error {
		if err != nil {
			return err
		}
		w.Namespace, w.Key = p.NS.String(), p.Key.String()
		numbers := strings.Join(lists.Map(*versions, func(v uint) string { return fmt.Sprint(v) }), ",")
		var text string
		switch {
		case len(*versions) > 1:
			text = "versions " + numbers + " are " + state
		case len(*versions) == 1:
			text = "version " + numbers + " is " + state
		case state == "destroyed":
			text = "has all versions destroyed"
		default:
			text = fmt.Sprintf("version %d is %s", w.Version, state)
		}
		if !w.Expires.IsZero() {
			text += ", expires " + output.FormatTime(w.Expires)
		}
		return a.Print(w, func(out io.Writer) { output.Row(out, p.String()+" "+text) })
	}
}

// confirmLossOf asks before a command destroys versions of one secret. It returns the offset from before its question.
func confirmLossOf(cmd *cobra.Command, q cmdutil.Question, c *client.Client, p dsv.Path) (dsv.Position, error) {
	promptedAt, err := offsetIf(cmd.Context(), q.Prompts(), c, p)
	if err != nil {
		return promptedAt, err
	}
	return promptedAt, q.Ask(p.String(), "%s in %s cannot be undone", cmd.Name(), q.App.ClusterName())
}

func versionNumbers(versions []uint) []uint64 {
	return lists.Map(versions, func(v uint) uint64 { return uint64(v) })
}
