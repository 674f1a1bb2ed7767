package accesscmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// applyFile is dsvctl access apply.
func applyFile(a *cmdutil.App, cmd *cobra.Command, c *client.Client, name, prefixFlag string, dryRun bool, q cmdutil.Question) error {
	ctx := cmd.Context()
	prefix, err := auth.ParsePrefix(prefixFlag)
	if err != nil || prefix == auth.Everything && cmd.Flags().Changed("prefix") {
		return cmdutil.Usage("--prefix is not a namespace: give the team's namespace, or leave the flag out for the cluster's file")
	}
	file, err := policyfile.Read(name, prefix)
	if err != nil {
		return err
	}
	if err := signing.KeepOrdinaryToken(a); err != nil {
		return err
	}
	observer, err := signing.Observer(a).Client()
	if err != nil {
		return err
	}
	current, err := lookup.PolicyItems(ctx, observer)
	if err != nil {
		return err
	}
	scope, err := c.SettingScope(ctx)
	if err != nil {
		return err
	}
	if err := file.SetCluster(scope.Audience()); err != nil {
		return err
	}
	changes, err := policyfile.Plan(file, current)
	if err != nil {
		return err
	}
	if err := reviewChange(&q, filepath.Base(name), current, file.KeptItems(current), file.Items...); err != nil {
		return err
	}
	if others := file.UngovernedPrefixes(current); len(others) > 0 {
		a.Note("not changed: the roles and bindings of %.500s. To change them, apply their own files with --prefix", strings.Join(others, ", "))
	}
	if err := confirmDeletions(ctx, q, observer, current, changes...); err != nil {
		return err
	}
	// The changes may take from the token the right with which their result is checked, so the plan is checked first.
	isPlanConfirmed := !dryRun && slices.ContainsFunc(changes, policyfile.Change.MayTakeAway) && signing.HasState(ctx, a, needs(file, changes))
	if dryRun || len(changes) == 0 {
		err = printChanges(a, changes, dryRun)
	} else {
		err = signing.WithSigner(a, func(sign signing.Signer) error {
			if err := checkSigner(ctx, observer, changes, sign); err != nil {
				return err
			}
			return applySigned(ctx, a, c, sign, changes)
		})
	}
	if err != nil || dryRun {
		return err
	}
	if isPlanConfirmed {
		if _, err := lookup.PolicyItems(ctx, observer); exit.OfKind[dsv.KindOf(err)] == exit.Denied {
			a.Note("note: these changes have taken the right observe from this token, so the next run needs another")
			return nil
		}
	}
	// An earlier run may have left changes that are not active, and those are missing from this run's plan.
	return signing.ConfirmState(ctx, a, needs(file, nil))
}

// needs returns the state of a node that needs just these changes to match a file.
func needs(file *policyfile.File, changes []policyfile.Change) signing.State {
	return func(ctx context.Context, node *client.Client) (bool, error) {
		items, err := lookup.PolicyItems(ctx, node)
		if err != nil {
			return false, err
		}
		left, err := policyfile.Plan(file, items)
		return slices.EqualFunc(left, changes, func(x, y policyfile.Change) bool { return x.Action == y.Action && x.Ref == y.Ref }), err
	}
}

// checkSigner refuses changes of which a prefix admin may make only some. The nodes would refuse the others, but not
// before those are made.
func checkSigner(ctx context.Context, observer *client.Client, changes []policyfile.Change, sign signing.Signer) error {
	first := changes[0]
	if !slices.ContainsFunc(changes, func(c policyfile.Change) bool { return c.Owner() != first.Owner() }) {
		return nil
	}
	admins, err := observer.FindTokens(ctx, "verb="+auth.Manage.String())
	if err != nil {
		return err
	}
	probe := new(auth.Setting)
	sign("", probe) // Signing reveals the author. This setting is never sent.
	i := slices.IndexFunc(admins, func(t dsv.Token) bool { return t.ID == probe.GetAuthor() && len(t.Prefixes) == 1 })
	if i < 0 {
		return nil
	}
	prefix, err := auth.ParsePrefix(admins[i].Prefixes[0])
	if err != nil {
		return err
	}
	for _, change := range changes {
		if !change.Within(prefix) {
			return dsv.E(dsv.KindDenied, dsv.CodeAdministration, fmt.Sprintf("the admin token manages only %v, and cannot %s the %v. "+
				"Nothing was changed: limit the file to that prefix, and give --prefix %[1]v", prefix, change.Action, change.Ref))
		}
	}
	return nil
}
