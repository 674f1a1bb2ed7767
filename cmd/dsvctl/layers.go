package main

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/resolve"
)

// LayersBelow returns the namespaces that ns overrides in the project. There are none under -n or DSV_NAMESPACE.
func (p *projectSettings) LayersBelow(ns string) []dsv.Namespace {
	below := p.Layers[:max(slices.Index(p.Layers, ns), 0)]
	return lists.Pick(below, func(name string) (dsv.Namespace, bool) {
		layer, err := dsv.ParseNamespace(name)
		return layer, err == nil
	})
}

// tellOverrides names those of the stored secrets that hide a value of a lower layer of the project.
func tellOverrides(ctx context.Context, a *app, c *client.Client, stored ...dsv.Reference) {
	for _, layer := range a.Settings.Layers {
		scope := resolve.Scope{Options: resolve.Options{Fallbacks: a.Settings.LayersBelow(layer)}}
		var keys []dsv.Key
		for _, r := range stored {
			p, err := a.Path(r.Reference)
			if err == nil && p.NS.String() == layer && r.State != dsv.RefSame {
				scope.NS = p.NS
				keys = append(keys, p.Key)
			}
		}
		for part := range slices.Chunk(keys, dsv.MaxBatchOps) {
			scope.TellOverrides(ctx, c, a.Note, part)
		}
	}
}

// hintOfLayers says where else the project may have a secret that is not found, or returns "".
func (p *projectSettings) hintOfLayers(e *dsv.Error) string {
	ns, key, isSecret := strings.Cut(e.Path, ":")
	below := p.LayersBelow(ns)
	if !isSecret || e.Code != dsv.CodeNotFound || len(below) == 0 {
		return ""
	}
	names := lists.Map(below, func(layer dsv.Namespace) string { return layer.String() + ":" + key })
	return "this looked only in " + ns + "; if the project takes it from a lower layer, name it " + strings.Join(names, " or ")
}
