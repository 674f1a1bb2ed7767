package secretcmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

type copyOptions struct {
	secretio.ReadOptions
	storeOptions
	chosen             transfer.Selection
	recursive, missing bool
}

// newCopy returns the command dsvctl secret copy.
func newCopy(a *cmdutil.App) *cobra.Command {
	var o copyOptions
	cmd := a.Remote(&cobra.Command{
		Use: "copy FROM TO", Short: "Copy a secret, or all of a namespace or environment", Args: cmdutil.Args(2, 2), ValidArgsFunction: lookup.CompleteKeys(a),
		Long: `Copy the current value of a secret ([NS:]KEY), or of every secret of a namespace
(NS: with the colon). The history is not copied: dsvctl secret move takes it
along. A namespace is read as of one moment, and an interrupted run can be
repeated.

In a project, FROM and TO can be the names of environments. Their values are
compared through their layers, and those that differ go to the last layer of TO.
A new namespace that is a copy of an environment gets its layers too.

Nothing is stored if the target has another value for a key. --missing adds only
the keys that it lacks, and --only and --except choose keys. --update replaces
values, and asks first when you copy a whole namespace at a terminal.`,
		Example: "  dsvctl secret copy team-a/app:DB_PASSWORD team-a/jobs:\n  dsvctl secret copy staging prod --missing\n" +
			"  dsvctl secret copy shop/staging: shop/prod: --only 'MAIL_*' --update",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if o.missing && o.update {
			return cmdutil.Usage("--missing keeps the values of the target, and --update replaces them: give one of the two")
		}
		if err := a.RefuseEnvironmentAsNamespace(list[1]); err != nil {
			return err
		}
		if a.IsEnvironment(list[0]) || a.IsEnvironment(list[1]) {
			return o.promote(cmd, a, c, list[0], list[1])
		}
		from, whole := strings.CutSuffix(list[0], ":")
		to, sameKeys := strings.CutSuffix(list[1], ":")
		if whole && !sameKeys || o.recursive && !whole || from == "" || to == "" {
			return cmdutil.Usage("for a whole namespace, end both FROM and TO with a colon, like team-a/app:")
		}
		if err := cmp.Or(secretio.NeedsColon(list[0]), secretio.NeedsColon(list[1]), secretio.RefuseEmptyLists(cmd)); err != nil {
			return err
		}
		switch {
		case o.recursive && copiesIntoItself(from, to):
			return cmdutil.Usage(to + " is inside " + from + ", so each run would copy the earlier copies too: choose another namespace")
		case whole:
			return o.copyNamespace(cmd.Context(), a, c, from, to)
		}
		source, err := o.Path(cmd.Context(), a, c, from)
		if err = cmp.Or(err, cmdutil.RefuseFlags(cmd, "is for a whole namespace, which ends with a colon", "only", "except")); err != nil {
			return err
		}
		if sameKeys {
			to += ":" + source.Key.String()
		}
		target, err := a.Path(to)
		if err != nil {
			return err
		}
		return o.copySecret(cmd.Context(), a, c, source, target)
	})
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also the namespaces below")
	cmd.Flags().BoolVar(&o.missing, "missing", false, "only keys that the target lacks; those that were deleted there stay deleted")
	o.question.Register(a, cmd)
	secretio.SelectionFlags(cmd, &o.chosen)
	o.AtFlag(cmd, "use the values as they were at this time")
	o.storeOptions.register(cmd)
	o.TakesNamedLayers(a, cmd)
	return cmd
}

func (o *copyOptions) copySecret(ctx context.Context, a *cmdutil.App, c *client.Client, from, to dsv.Path) error {
	found, err := o.Get(ctx, a, c, from, 0)
	if err != nil {
		return err
	}
	target := transfer.Target{Client: c, Namespace: to.NS.String(), CopiedFrom: from.NS.String(), Update: o.update, Note: a.Note}
	key := to.Key.String()
	_, kept, err := o.leaveExisting(ctx, a, target, []string{key})
	if err != nil {
		return err
	}
	all := transfer.Secrets{}
	if len(kept) == 0 {
		a.Note("copying %s to %s", from, to)
		all[key] = found.Value
	}
	plan, _, err := o.check(ctx, a, target, from.String(), all, map[string]transfer.Attributes{key: transfer.AttributesOf(found)})
	if err != nil {
		return err
	}
	return o.apply(ctx, a, target.Client, plan, kept)
}

func (o *copyOptions) copyNamespace(ctx context.Context, a *cmdutil.App, c *client.Client, from, to string) error {
	target := transfer.Target{Client: c, Namespace: to, CopiedFrom: from, Update: o.update, Selects: true, Note: a.Note}
	got, kept, err := o.readNamespace(ctx, place{a, c, from}, true, a, target)
	if err != nil {
		return err
	}
	if len(o.chosen.Only) == 0 && o.At.IsZero() {
		source := migrate.Cluster{Client: c, Namespace: strings.Trim(from, "/"), Below: o.recursive}
		if o.records, err = transfer.RecordsOfCopy(ctx, source, strings.Trim(to, "/"), a.Note); err != nil {
			return err
		}
	}
	return o.storeConfirmed(ctx, a, target, from, got.Values(), got.Attributes(), kept)
}

// readNamespace reads what is to be copied to the target of the app to, and returns rows for what --missing leaves alone.
func (o *copyOptions) readNamespace(
	ctx context.Context, from place, ownOnly bool, to *cmdutil.App, target transfer.Target,
) (_ secretio.Snapshot, kept []dsv.Reference, _ error) {
	source := secretio.Source{Namespace: from.ns, OwnOnly: ownOnly, Recursive: o.recursive, Chosen: o.chosen}
	source.Narrow = func(names []string) (missing []string, err error) {
		missing, kept, err = o.leaveExisting(ctx, to, target, names)
		return missing, err
	}
	got, err := o.ReadAll(ctx, from.app, from.client, source)
	return got, kept, err
}

// leaveExisting applies --missing: see [transfer.Target.Missing]. An environment also has what its lower layers give.
func (o *copyOptions) leaveExisting(ctx context.Context, a *cmdutil.App, target transfer.Target, names []string) ([]string, []dsv.Reference, error) {
	if !o.missing {
		return names, nil, nil
	}
	paths := pathsIn(target, names)
	overrides, err := secretio.FindOverrides(ctx, a, target.Client, slices.Collect(maps.Keys(paths))...)
	if err != nil {
		return nil, nil, err
	}
	var fromBelow []dsv.Reference
	inherited := map[string]bool{}
	for _, p := range overrides.Paths() {
		if below := overrides[p]; !below.Unknown {
			fromBelow = append(fromBelow, dsv.Reference{Reference: dsv.Path{NS: below.Layer, Key: p.Key}.String(), State: "kept"})
			inherited[paths[p]] = true
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return inherited[name] })
	names, kept, err := target.Missing(ctx, names)
	kept = append(kept, fromBelow...)
	if len(kept) > 0 {
		target.Note("leaving %s in %s alone", output.Pluralize(len(kept), "secret"), target.Namespace)
	}
	return names, kept, err
}

// copiesIntoItself reports whether a recursive copy would find its own copies the next time. The namespaces are as the
// user has typed them. A copy onto the source itself adds no name, and with --at it brings back earlier values.
func copiesIntoItself(from, to string) bool {
	from = strings.Trim(from, "/")
	to = strings.Trim(to, "/")
	return to != from && dsv.LiesUnder(to, from)
}
