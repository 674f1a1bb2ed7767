package secretcmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// place is an environment or a namespace, in its cluster.
type place struct {
	app    *cmdutil.App
	client *client.Client
	ns     string // the last layer
}

// placeOf returns the place of an argument that is an environment or NS:.
func placeOf(a *cmdutil.App, c *client.Client, arg string) (place, error) {
	if ns, isNamespace := strings.CutSuffix(arg, ":"); isNamespace {
		_, err := dsv.ParseNamespace(ns)
		return place{a, c, ns}, err
	}
	a, c, err := a.InEnvironment(c, arg)
	if err != nil {
		return place{}, err
	}
	return place{a, c, a.Settings.Namespace}, nil
}

// promote is a copy in which an argument names an environment.
func (o *copyOptions) promote(cmd *cobra.Command, a *cmdutil.App, c *client.Client, fromArg, toArg string) error {
	ctx := cmd.Context()
	if err := cmdutil.RefuseFlags(cmd, "is for namespaces, which end with a colon", "recursive"); err != nil {
		return err
	}
	to, err := placeOf(a, c, toArg)
	if err != nil {
		return err
	}
	from, key, err := o.sourceOf(cmd, a, c, fromArg)
	if err != nil {
		return err
	}
	target := transfer.Target{Client: to.client, Namespace: to.ns, CopiedFrom: from.ns, Update: o.update, Selects: true, Note: a.Note}
	var got secretio.Snapshot
	var kept []dsv.Reference
	if key.IsZero() {
		got, kept, err = o.readNamespace(ctx, from, to.app, target)
	} else {
		got, kept, err = o.readSecret(ctx, from, key, to.app, target)
	}
	if err != nil {
		return err
	}
	all := got.Values()
	target.Source = from.client
	target.Origins = got.Origins()
	same, err := o.compareInherited(ctx, to.app, target, fromArg, all)
	if err != nil {
		return err
	}
	return o.storeConfirmed(ctx, to.app, target, fromArg, all, got.Attributes(), append(kept, same...))
}

// readSecret is readNamespace for one key.
func (o *copyOptions) readSecret(
	ctx context.Context, from place, key dsv.Key, to *cmdutil.App, target transfer.Target,
) (secretio.Snapshot, []dsv.Reference, error) {
	missing, kept, err := o.leaveExisting(ctx, to, target, []string{key.String()})
	if err != nil || len(missing) == 0 {
		return nil, kept, err
	}
	p, err := transfer.ResolveName(from.ns, key.String())
	if err != nil {
		return nil, nil, err
	}
	found, err := o.Get(ctx, from.app, from.client, p, 0)
	found.Namespace = from.ns
	return secretio.Snapshot{key.String(): found}, nil, err
}

// sourceOf returns the place of FROM, and its key if it is one secret. It sets the fallbacks to its layers.
func (o *copyOptions) sourceOf(cmd *cobra.Command, a *cmdutil.App, c *client.Client, arg string) (from place, _ dsv.Key, err error) {
	if !a.IsEnvironment(arg) && !strings.HasSuffix(arg, ":") {
		return o.singleSource(cmd, a, c, arg)
	}
	if err := secretio.RefuseEmptyLists(cmd); err != nil {
		return from, dsv.Key{}, err
	}
	o.Fallbacks = nil
	if from, err = placeOf(a, c, arg); err == nil && a.IsEnvironment(arg) {
		err = o.UseLayers(from.app)
	}
	return from, dsv.Key{}, err
}

// singleSource is sourceOf for [NS:]KEY.
func (o *copyOptions) singleSource(cmd *cobra.Command, a *cmdutil.App, c *client.Client, arg string) (place, dsv.Key, error) {
	p, err := o.Path(cmd.Context(), a, c, arg)
	if err == nil {
		_, err = c.Head(cmd.Context(), p, &dsv.ReadOptions{At: o.At.Time})
	}
	if dsv.CodeOf(err) == dsv.CodeNotFound && !strings.Contains(arg, ":") {
		known := strings.Join(a.Settings.Environments().Names(), ", ")
		err = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, arg+" is neither a secret nor one of the environments "+known)
	}
	if err != nil {
		return place{}, dsv.Key{}, err
	}
	o.Fallbacks = nil
	err = cmdutil.RefuseFlags(cmd, "is for a whole environment or namespace", "only", "except")
	return place{a, c, p.NS.String()}, p.Key, err
}

// inheritedBy returns the secrets of lower layers from which a named environment takes some of the names. The target
// is a layer of that environment. For any other target, there are none.
func inheritedBy(ctx context.Context, a *cmdutil.App, target transfer.Target, names []string) (map[string]dsv.Path, error) {
	if a.Settings.StackOf(target.Namespace).Name == "" {
		return nil, nil
	}
	own, err := dsv.ParseNamespace(target.Namespace)
	if err != nil {
		return nil, err
	}
	read := secretio.ReadOptions{Fallbacks: a.Settings.LayersBelow(target.Namespace)}
	found, err := read.Locate(ctx, target.Client, own, secretio.KeysAmong(names))
	inherited := map[string]dsv.Path{}
	for key, at := range found {
		if !at.Layer.IsZero() && at.Layer != own {
			inherited[key.String()] = dsv.Path{NS: at.Layer, Key: key}
		}
	}
	return inherited, err
}

// compareInherited treats the values that the target takes from lower layers as its own. It removes the equal ones from
// all and returns their rows, so that they stay shared. Only --update overrides the others.
func (o *copyOptions) compareInherited(
	ctx context.Context, a *cmdutil.App, target transfer.Target, from string, all transfer.Secrets,
) (same []dsv.Reference, _ error) {
	inherited, err := inheritedBy(ctx, a, target, slices.Collect(maps.Keys(all)))
	if err != nil {
		return nil, err
	}
	var faults []dsv.Fault
	for _, name := range slices.Sorted(maps.Keys(inherited)) {
		p := inherited[name]
		found, err := target.Client.Get(ctx, p, nil)
		if err != nil && dsv.CodeOf(err) != dsv.CodeExpired {
			return nil, err
		}
		switch {
		case err == nil && found.Value.Equal(all[name]):
			same = append(same, dsv.Reference{Reference: p.String(), State: dsv.RefSame, Version: found.Version})
			delete(all, name)
		case o.update:
			o.overriding = append(o.overriding, "override "+p.String()+" in "+target.Namespace)
		default:
			detail := "has a different value, from " + p.NS.String() +
				": --missing, --only or --except leaves it alone; --update overrides it in " + target.Namespace
			faults = append(faults, dsv.Fault{Name: name, Code: dsv.CodeExists, Detail: detail})
		}
		found.Value.Wipe()
	}
	if len(faults) > 0 {
		if _, err := target.Check(ctx, from, all, nil); err != nil { // The user must know all that --update would replace.
			faults = append(faults, dsv.AsError(err).Faults...)
		}
		return nil, dotenv.Refusal(from, faults)
	}
	if len(all) == 0 && len(same) > 0 {
		a.Note("nothing is stored: %s has these values already, from its lower layers", target.Namespace)
	}
	return same, nil
}
