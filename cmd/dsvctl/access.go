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
	apply := a.signed(&cobra.Command{
		Use: "apply FILE", Short: "Make roles, issuers and bindings match a file", Args: args(1, 1),
		Long: `Make roles, issuers and bindings match a file. What the file does not have is
deleted. What is unchanged stays, with its logins. The whole file is checked
before the first change. If a run is interrupted, run it again.

The keys of issuers and bindings are the flags of create, with _ for -:

  roles:
    shop:
      rules:
        - {prefix: shop/prod, verbs: [read, list]}
  issuers:
    github: {}
  bindings:
    github/deploy: {role: shop, repository: acme/shop, branch: main}

It needs a token with the verb observe and, without --dry-run, an administrator's.`,
		Example: "  dsvctl access apply access.yaml --dry-run",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		file, err := policyfile.Read(list[0])
		if err != nil {
			return err
		}
		current, err := a.policyItems(cmd.Context())
		if err != nil {
			return err
		}
		changes, err := policyfile.Plan(file, current)
		if err != nil {
			return err
		}
		if dryRun || len(changes) == 0 {
			return a.printChanges(changes, dryRun)
		}
		return a.applyChanges(cmd.Context(), c, changes...)
	})
	apply.Flags().BoolVar(&dryRun, "dry-run", false, "show the difference, and change nothing")
	return group("access", "Keep roles, issuers and bindings in a file", apply)
}

// applyChanges signs and sends changes until one fails, and prints those that were made.
func (a *app) applyChanges(ctx context.Context, c *client.Client, changes ...policyfile.Change) error {
	done := 0
	err := a.withSigner(func(sign signer) error {
		for _, change := range changes {
			if err := a.applyChange(ctx, c, change, sign); err != nil {
				return err
			}
			done++
		}
		return nil
	})
	if done == 0 {
		return err
	}
	if err != nil {
		a.note("%d of %d changes were made: run this again for the rest", done, len(changes))
	}
	return cmp.Or(err, a.printChanges(changes[:done], false))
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
