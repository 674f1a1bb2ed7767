package lookup

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// Origin says from where an environment takes a key. A plain namespace is an environment with one layer.
type Origin struct {
	Layers []dsv.Namespace // the lowest first
	InUse  dsv.Namespace   // zero if no layer has the key, or if the caller may not see which
}

// Sources returns the layer in use and those above it, or all layers if none is known to be in use.
func (o Origin) Sources() []dsv.Namespace { return o.Layers[max(slices.Index(o.Layers, o.InUse), 0):] }

// OriginOf finds the value that the environment p.NS uses for a key, for a review of rights or reads.
func OriginOf(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path) (Origin, error) {
	inherits, err := a.Inherits(ctx, c, p.NS)
	origin := Origin{Layers: append(slices.Clip(inherits), p.NS)}
	if err != nil || len(inherits) == 0 {
		return origin, err
	}
	me, err := Rights(ctx, c) // A request that is refused would stand in the audit log.
	if err != nil {
		return origin, err
	}
	isClosed := func(ns dsv.Namespace) bool {
		return me.VerbsOn(dsv.Path{NS: ns, Key: p.Key})&(auth.Read|auth.List) == 0
	}
	if slices.ContainsFunc(origin.Layers, isClosed) {
		return origin, nil
	}
	silent := func(string, ...any) {}
	found, err := resolve.Options{Fallbacks: inherits}.Locate(ctx, c, silent, p.NS, []dsv.Key{p.Key})
	if code := dsv.CodeOf(err); code == dsv.CodeUnusedLayer || code == dsv.CodeProtected || code == dsv.CodeDenied {
		return origin, nil
	}
	if at := found.Keys[p.Key]; at.HasValue() {
		origin.InUse = at.Layer
		a.Note("note: %s comes from %s", p.Key, at.Layer)
	}
	return origin, err
}

// LayersOutside returns the namespaces outside of a tree from which the environments in it inherit.
func LayersOutside(ctx context.Context, a *cmdutil.App, c *client.Client, tree string) (outside []dsv.Namespace, _ error) {
	root, err := dsv.ParseNamespace(tree)
	if err != nil { // The tree has all namespaces, or the command's own request refuses it.
		return nil, nil
	}
	layers, err := a.Inherits(ctx, c, root)
	if err != nil {
		return nil, err
	}
	recorded, err := c.Environments(ctx, dsv.EnvironmentsOptions{Below: tree})
	if code := dsv.CodeOf(err); err != nil && code != dsv.CodeDenied && code != dsv.CodeProtected {
		return nil, err
	}
	for _, e := range recorded.Environments {
		layers = append(layers, e.Inherits...)
	}
	for _, e := range a.Settings.Project.Stacks() {
		if dsv.LiesUnder(e.Own(), tree) {
			layers = append(layers, a.Settings.LayersBelow(e.Own())...)
		}
	}
	for _, layer := range layers {
		if !dsv.LiesUnder(layer.String(), tree) && !slices.Contains(outside, layer) {
			outside = append(outside, layer)
		}
	}
	return outside, nil
}

// LayersOf returns the secrets outside of a target that its environments now inherit.
func LayersOf(ctx context.Context, a *cmdutil.App, c *client.Client, target auth.Target) (outside []auth.Target, _ error) {
	recorded, err := c.Environments(ctx, dsv.EnvironmentsOptions{Below: target.Root()})
	if code := dsv.CodeOf(err); err != nil && code != dsv.CodeDenied && code != dsv.CodeProtected {
		return nil, err
	}
	for _, e := range append(recorded.Environments, ProjectEnvironments(a)...) {
		for _, layer := range e.Inherits {
			if inherited, ok := target.InLayer(e.Namespace, layer); ok && !slices.Contains(outside, inherited) {
				outside = append(outside, inherited)
			}
		}
	}
	return outside, nil
}

// ProjectEnvironments returns the layers that only the project's file knows of.
func ProjectEnvironments(a *cmdutil.App) (all []dsv.Inheritance) {
	for _, e := range a.Settings.Project.Stacks() {
		if ns, err := dsv.ParseNamespace(e.Own()); err == nil {
			all = append(all, dsv.Inheritance{Namespace: ns, Inherits: a.Settings.LayersBelow(e.Own())})
		}
	}
	return all
}
