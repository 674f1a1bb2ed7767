package secretcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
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
		got, kept, err = o.readNamespace(ctx, from, !a.IsEnvironment(fromArg), to.app, target)
	} else {
		got, kept, err = o.readSecret(ctx, from, key, to.app, target)
	}
	if err != nil {
		return err
	}
	all := got.Values()
	target.Source = from.client
	target.Origins = got.Origins()
	o.keepsShared = true
	return o.storeConfirmed(ctx, to.app, target, fromArg, all, got.Attributes(), kept)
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
