package secretcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/protocol/carried"
	"github.com/dsvault/dsv/internal/protocol/history"
)

type rollbackOptions struct {
	secretio.ReadOptions
	version    uint64
	except     []string
	dryRun     bool
	allowEnded bool
	question   cmdutil.Question
}

func secretRollback(a *cmdutil.App) *cobra.Command {
	var flags rollbackOptions
	var ifVersion func() *uint64
	cmd := secretio.ChangesSecret(a, &cobra.Command{
		Use: "rollback ([NS:]KEY | NS:) (--version N | --at TIME)", Short: "Put a secret or a namespace back to how it was", Args: cmdutil.Args(1, 1),
		Long: `Make an earlier value of a secret its newest version. To bring back one that
has expired, was exposed on stolen machines, or that a rotation has retired,
give --allow-ended.

For NS:, put that one namespace back to how it was at the time of --at. Changed
values get new versions, deleted secrets return, and newer ones are deleted.
Labels, limits and rotated passwords stay as they are. The command shows its
plan and asks.

If a key cannot be restored safely, nothing changes until --except leaves it
out. Up to 256 keys and 4 MiB are changed atomically.`,
		Example: "  dsvctl secret rollback shop/prod:STRIPE_KEY --version 2\n  dsvctl secret rollback shop/prod: --at 2h --dry-run",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		if (flags.version == 0) == flags.At.IsZero() { // "the one before" would go back and forth when it is repeated
			return cmdutil.Usage("give either --version or --at to choose a version: dsvctl secret history " + p.String() + " lists them")
		}
		old, err := flags.Get(cmd.Context(), a, c, p, flags.version)
		if err != nil {
			return err
		}
		defer old.Value.Wipe()
		then := expiryAt(cmd.Context(), c, p, old, flags.At.Time)
		if !flags.allowEnded {
			rollback := rotate.Rollback{Client: c, Secret: p, Old: old, Note: a.Note}
			if err := rollback.Check(cmd.Context()); err != nil {
				return err
			}
			if err := refuseEnded(cmd.Context(), c, p, old, then); err != nil {
				return err
			}
		}
		a.Note("using the value of version %d, written at %s", old.Version, output.FormatTime(old.ValidFrom))
		o := writeOptionsOf(carried.OfFound(old))
		o.IfVersion = ifVersion()
		switch {
		case old.TTLSeconds > 0: // The limit gives the new version the whole time again.
			o.Expires = time.Time{}
		case then == history.ExpirySetLater:
			o.Expires = time.Time{}
			a.Note("WARNING: %s", then.Warning(dsv.Time{}))
		case then == history.ExpiryMaybeChanged && old.Expires.After(time.Now()):
			a.Note("WARNING: %s", then.Warning(old.Expires))
		case old.Expires.After(time.Now()):
			a.Note("note: the new version keeps the expiry of that value, at %s", output.FormatTime(old.Expires))
		case !old.Expires.IsZero():
			o.Expires = time.Time{}
			a.Note("WARNING: that version expired at %s, and the new one does not inherit that expiry", output.FormatTime(old.Expires))
		}
		o.Force = needsForce(cmd.Context(), c, p, o)
		w, err := unchangedSince(old.Position, (*client.Client).Update)(c, cmd.Context(), p, old.Value, o)
		if dsv.KindOf(err) == dsv.KindNotFound { // it is deleted
			w, err = unchangedSince(old.Position, (*client.Client).Create)(c, cmd.Context(), p, old.Value, o)
		}
		preflight.ReportDropped(a.Note, p.String(), w)
		return printWritten(a, p, w, err)
	})
	cmd.Flags().Uint64Var(&flags.version, "version", 0, "go back to the value of this version")
	flags.AtFlag(cmd, "go back to the value as it was at this time")
	cmd.Flags().StringSliceVar(&flags.except, "except", nil, "for NS:, leave these keys or patterns as they are")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false, "for NS:, only show the plan")
	flags.question.Register(a, cmd)
	cmd.Flags().BoolVar(&flags.allowEnded, "allow-ended", false, "restore even a value that has expired, was exposed, or that a rotation has retired")
	orNamespace(a, cmd, []string{"version", "if-version", "allow-ended"}, []string{"except", "dry-run"}, flags.ofNamespace)
	ifVersion = ifVersionFlag(cmd)
	return cmd
}

// needsForce reports whether a write of the last version's value would keep an expiry or a JSON mark that o lacks, or be
// refused because that version has expired.
func needsForce(ctx context.Context, c *client.Client, p dsv.Path, o *client.WriteOptions) bool {
	live, err := c.Head(ctx, p, nil)
	hasOwnExpiry := !live.Expires.IsZero() && live.TTLSeconds == 0
	return err != nil || hasOwnExpiry && o.Expires.IsZero() || live.JSON && !o.JSON
}

// refuseEnded refuses a value that must not become live again unnoticed: the new version would lack its expiry, or its
// mark as compromised. Only a caller with the verb history can see that mark.
func refuseEnded(ctx context.Context, c *client.Client, p dsv.Path, old dsv.Found, then history.Expiry) error {
	refusal := func(reason string) error {
		return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch,
			fmt.Sprintf("version %d of %s %s: store a new value, or give --allow-ended", old.Version, p, reason))
	}
	hasOwnExpiry := !old.Expires.IsZero() && old.TTLSeconds == 0 && then != history.ExpirySetLater
	if hasOwnExpiry && !old.Expires.After(time.Now()) {
		return refusal("expired at " + output.FormatTime(old.Expires) + ", and would come back without an expiry")
	}
	all, err := c.History(ctx, p, nil)
	if err != nil && dsv.KindOf(err) != dsv.KindDenied {
		return err
	}
	if slices.ContainsFunc(all.Versions, func(v dsv.Version) bool { return v.Version == old.Version && v.Stolen }) {
		return refusal("was exposed when nodes were stolen, and nothing would report its copy")
	}
	return nil
}

// expiryAt judges the expiry of the version that a read has found for a time, as far as its history shows.
func expiryAt(ctx context.Context, c *client.Client, p dsv.Path, old dsv.Found, at time.Time) history.Expiry {
	if at.IsZero() || old.Expires.IsZero() {
		return history.ExpiryAsItWas
	}
	all, err := c.History(ctx, p, nil)
	i := slices.IndexFunc(all.Versions, func(v dsv.Version) bool { return v.Version == old.Version })
	if err != nil || i < 0 {
		return history.ExpiryMaybeChanged
	}
	return history.ExpiryAt(all.Versions[i], at, time.Time{})
}

// writeOptionsOf converts properties to the options of a write. It cannot be in package carried, which the client
// imports.
func writeOptionsOf(p carried.Properties) *client.WriteOptions {
	return &client.WriteOptions{JSON: p.JSON, Expires: p.Expires.Time, Due: p.Due.Time}
}
