// Package accesscmd implements the commands for access: dsvctl access, token, role, issuer and binding.
package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// New returns the command dsvctl access.
func New(a *cmdutil.App) *cobra.Command {
	var dryRun bool
	var q cmdutil.Question
	var prefix string
	apply := signing.Command(a, &cobra.Command{
		Use: "apply FILE", Short: "Make roles, issuers and bindings match a file", Args: cmdutil.Args(1, 1),
		Long: `Make roles, issuers and bindings match a file.

Roles, issuers and bindings that are not in the file are deleted. If that ends
logins or takes a role from a token, the command asks first, and a script must
give --yes. Unchanged ones keep their logins. The whole file is checked before
the first change. If a run is interrupted, run it again. The exit code is 6 until
enough nodes have confirmed the result, even if nothing is left to change.

Issuers and bindings take the flags of their create commands as keys, with _ in
place of -:

  roles:
    shop:
      rules:
        - {prefix: shop/prod, verbs: reader}
        - {prefix: shop/uploads, verbs: [create, list]}
  issuers:
    github: {}
  bindings:
    github/deploy: {role: shop, repository: acme/shop, branch: main}

A team's file, applied with --prefix shop, has only the roles and bindings named
shop:NAME. The cluster's file leaves those alone, unless it has one of them.

It needs a token with the observe right and, without --dry-run, an admin token.`,
		Example: "  dsvctl access apply access.yaml --dry-run",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		return applyFile(a, cmd, c, list[0], prefix, dryRun, q)
	})
	apply.Flags().StringVar(&prefix, "prefix", "", "only the roles and bindings that are named PREFIX:NAME")
	apply.Flags().BoolVar(&dryRun, "dry-run", false, "show the difference, and change nothing")
	q.Register(a, apply)
	return cmdutil.Group("access", "Check who may use a secret, grant access for a time or by file, end logins",
		accessWho(a), accessReview(a), accessExplain(a), accessGrant(a), apply, accessExport(a), accessLogout(a))
}

// applyChanges signs and sends changes, and prints those that were made. After a failure, it tries at most those that
// take rights away.
func applyChanges(ctx context.Context, a *cmdutil.App, c *client.Client, changes ...policyfile.Change) error {
	return signing.WithSigner(a, func(sign signing.Signer) error { return applySigned(ctx, a, c, sign, changes) })
}

func applySigned(ctx context.Context, a *cmdutil.App, c *client.Client, sign signing.Signer, changes []policyfile.Change) (err error) {
	var made, left []policyfile.Change
	count := output.NoteFunc(a.Note).Counter("applied", len(changes))
	isTried := func(policyfile.Change) bool { return true }
	for _, change := range changes {
		if !isTried(change) {
			left = append(left, change)
			continue
		}
		failed := applyChange(ctx, a, c, change, sign)
		if failed == nil {
			made = append(made, change)
			count(1)
			continue
		}
		left = append(left, change)
		err = cmp.Or(err, failed)
		// Full disks must not keep a right in place, and no later change may grant what the plan's order has prevented.
		switch {
		case isRefusedAddition(change, failed):
			isTried = policyfile.Change.MayTakeAway
		case dsv.CodeOf(err) == dsv.CodeDiskFull, errors.Is(err, exit.Error(exit.Degraded)):
			isTried = policyfile.Change.OnlyTakesAway
		default:
			isTried = func(policyfile.Change) bool { return false }
		}
	}
	if len(changes) > 1 {
		warnOfRemainingRights(a, left)
	}
	if len(made) == 0 {
		return err
	}
	if err != nil {
		a.Note("%d of %d changes were made: run this again for the rest", len(made), len(changes))
	}
	warnOfOrdinaryBindings(ctx, a, made)
	printErr := printChanges(a, made, false)
	return cmp.Or(err, printErr)
}

// isRefusedAddition reports whether full disks have refused a change that takes no right away.
func isRefusedAddition(change policyfile.Change, failed error) bool {
	isJudgedByNode := dsv.KindOf(failed) == dsv.KindDiskFull // A node that is full itself refuses any change, with another kind.
	return dsv.CodeOf(failed) == dsv.CodeDiskFull && !change.OnlyTakesAway() && (isJudgedByNode || !change.MayTakeAway())
}

func warnOfRemainingRights(a *cmdutil.App, left []policyfile.Change) {
	names := lists.FilterMap(left, func(c policyfile.Change) (string, bool) { return c.Ref.String(), c.MayTakeAway() })
	if len(names) > 0 {
		a.Note("WARNING: these may still grant what was to be taken away: %.500s", strings.Join(names, ", "))
	}
}

func applyChange(ctx context.Context, a *cmdutil.App, c *client.Client, change policyfile.Change, sign signing.Signer) (err error) {
	if change.Action == policyfile.Create {
		err = signing.Send(ctx, a, c, change.Setting, sign)
	} else { // It may take rights away, so one node must not be able to drop it.
		err = signing.SendConfirmed(ctx, a, change.Setting, sign)
	}
	if e, ok := errors.AsType[*dsv.Error](err); ok {
		e.Op = change.Action + " " + change.Ref.String()
		e.Path = ""
	}
	return err
}

func printChanges(a *cmdutil.App, changes []policyfile.Change, dryRun bool) error {
	for _, change := range changes {
		noteAdmittedJobs(a, change.Ref, change.Admits)
	}
	v := map[string]any{"changes": append([]policyfile.Change{}, changes...), "dry_run": dryRun}
	return a.Print(v, func(w io.Writer) {
		if len(changes) == 0 {
			output.Row(w, "no changes")
		}
		for _, change := range changes {
			action := change.Action + "d"
			if dryRun {
				action = "would " + change.Action
			}
			output.Row(w, action+" "+change.Ref.String())
			for _, f := range change.Removed {
				output.Row(w, "  - "+f.Name, f.Value)
			}
			for _, f := range change.Added {
				output.Row(w, "  + "+f.Name, f.Value)
			}
		}
	})
}
