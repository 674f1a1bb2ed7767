package main

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/policyfile"
)

func accessCommand(a *app) *cobra.Command {
	var dryRun bool
	var q question
	var prefix string
	apply := a.signed(&cobra.Command{
		Use: "apply FILE", Short: "Make roles, issuers and bindings match a file", Args: args(1, 1),
		Long: `Make roles, issuers and bindings match a file.

Roles, issuers and bindings that are not in the file are deleted. Unchanged ones
keep their logins. The whole file is checked before the first change. If a run
is interrupted, run it again.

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
		return a.applyFile(cmd, c, list[0], prefix, dryRun, q)
	})
	apply.Flags().StringVar(&prefix, "prefix", "", "only the roles and bindings that are named PREFIX:NAME")
	apply.Flags().BoolVar(&dryRun, "dry-run", false, "show the difference, and change nothing")
	q.register(a, apply)
	return group("access", "Ask who may use a secret, keep access in a file, and end logins",
		accessWho(a), accessExplain(a), apply, accessExport(a), accessLogout(a))
}

// applyChanges signs and sends changes until one fails, and prints those that were made.
func (a *app) applyChanges(ctx context.Context, c *client.Client, changes ...policyfile.Change) error {
	return a.withSigner(func(sign signer) error { return a.applySigned(ctx, c, sign, changes) })
}

func (a *app) applySigned(ctx context.Context, c *client.Client, sign signer, changes []policyfile.Change) (err error) {
	done := 0
	count := output.NoteFunc(a.note).Counter("applied", len(changes))
	for _, change := range changes {
		if err = a.applyChange(ctx, c, change, sign); err != nil {
			break
		}
		done++
		count(1)
	}
	if done == 0 {
		return err
	}
	if err != nil {
		a.note("%d of %d changes were made: run this again for the rest", done, len(changes))
	}
	warnOfOrdinaryBindings(ctx, a, changes[:done])
	printErr := a.printChanges(changes[:done], false)
	return cmp.Or(err, printErr)
}

func (a *app) applyChange(ctx context.Context, c *client.Client, change policyfile.Change, sign signer) (err error) {
	if change.Action == policyfile.Create {
		err = a.administer(ctx, c, change.Setting, sign)
	} else { // It may take rights away, so one node must not be able to drop it.
		err = a.administerConfirmed(ctx, change.Setting, sign)
	}
	if e, ok := errors.AsType[*dsv.Error](err); ok {
		e.Op = change.Action + " " + change.Ref.String()
		e.Path = ""
	}
	return err
}

func (a *app) printChanges(changes []policyfile.Change, dryRun bool) error {
	v := map[string]any{"changes": append([]policyfile.Change{}, changes...), "dry_run": dryRun}
	return a.print(v, func(w io.Writer) {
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
