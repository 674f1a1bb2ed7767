package secretcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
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
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// storeOptions are the flags of the commands that store many secrets.
type storeOptions struct {
	update, dryRun bool
	question       cmdutil.Question

	keepsShared bool               // a value that the target inherits already is not stored again
	records     transfer.Records   // are stored before the secrets
	overrides   secretio.Overrides // set by check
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
	if err := o.records.Store(ctx, c, a.Note, o.dryRun); err != nil {
		return err
	}
	hidden := map[string]string{}
	if o.dryRun {
		o.overrides.Note(a, "would override")
		for p, override := range o.overrides {
			hidden[p.String()] = override.Layer.String()
		}
	} else {
		o.overrides.Note(a, "overrides")
		if err := plan.Store(ctx); err != nil {
			return err
		}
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
	plan, shared, err := o.check(ctx, a, target, from, all, attrs)
	if err != nil {
		return err
	}
	kept = append(kept, shared...)
	replaced := replacedBy(plan)
	lines := slices.Concat(replaced, lists.Map(o.overrides.Paths(), func(p dsv.Path) string {
		return fmt.Sprintf("override %s:%s in %s", o.overrides[p].Layer, p.Key, p.NS)
	}))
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

// check is [transfer.Target.Check] for a target that may inherit values, which only --update overrides. With
// keepsShared, it removes the equal ones from all, and returns their rows.
func (o *storeOptions) check(
	ctx context.Context, a *cmdutil.App, target transfer.Target, from string, all transfer.Secrets, attrs map[string]transfer.Attributes,
) (_ *transfer.Plan, shared []dsv.Reference, err error) {
	names := pathsIn(target, slices.Collect(maps.Keys(all)))
	if o.overrides, err = secretio.FindOverrides(ctx, a, target.Client, slices.Collect(maps.Keys(names))...); err != nil {
		return nil, nil, err
	}
	maps.DeleteFunc(o.overrides, func(p dsv.Path, override secretio.Override) bool { // The source has both layers.
		return names[dsv.Path{NS: override.Layer, Key: p.Key}] != ""
	})
	var equal map[dsv.Path]uint64
	if o.keepsShared || !o.update { // Otherwise the audit log would show reads that nothing depends on.
		equal, err = o.overrides.Equal(ctx, target.Client, func(p dsv.Path) dsv.Secret { return all[names[p]] })
	}
	if err != nil {
		return nil, nil, err
	}
	var faults []dsv.Fault
	for _, p := range o.overrides.Paths() {
		switch version, isEqual := equal[p]; {
		case isEqual && o.keepsShared:
			inherited := dsv.Path{NS: o.overrides[p].Layer, Key: p.Key}
			shared = append(shared, dsv.Reference{Reference: inherited.String(), State: dsv.RefSame, Version: version})
			delete(all, names[p])
			delete(o.overrides, p)
		case !isEqual && !o.update:
			faults = append(faults, o.overrides[p].Fault(p, target.Advice("overrides it in "+p.NS.String())))
		}
	}
	if len(all) == 0 && len(shared) > 0 {
		a.Note("nothing is stored: %s has these values already, from its lower layers", target.Namespace)
	}
	plan, err := target.Check(ctx, from, all, attrs)
	if len(faults) == 0 {
		return plan, shared, err
	}
	if err != nil { // The user must know all that --update would replace.
		faults = append(faults, dsv.AsError(err).Faults...)
	}
	return nil, nil, dotenv.Refusal(from, faults)
}

// pathsIn returns names by their paths at a target. It leaves out those that the target will refuse.
func pathsIn(target transfer.Target, names []string) map[dsv.Path]string {
	paths := map[dsv.Path]string{}
	for _, name := range names {
		if p, err := transfer.ResolveName(target.Namespace, name); err == nil {
			paths[p] = name
		}
	}
	return paths
}

// replacedBy names the live versions that a plan replaces.
func replacedBy(plan *transfer.Plan) []string {
	return lists.FilterMap(plan.Rows, func(r dsv.Reference) (string, bool) {
		return fmt.Sprintf("replace %s version %d", r.Reference, r.Version), r.State == dsv.RefChanged
	})
}
