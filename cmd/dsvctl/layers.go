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

// layersBelow returns the namespaces that ns overrides in the project. There are none under -n or DSV_NAMESPACE.
func (p *projectSettings) layersBelow(ns string) []dsv.Namespace {
	below := p.layers[:max(slices.Index(p.layers, ns), 0)]
	return lists.Pick(below, func(name string) (dsv.Namespace, bool) {
		layer, err := dsv.ParseNamespace(name)
		return layer, err == nil
	})
}

// tellOverrides names those of the stored secrets that hide a value of a lower layer of the project.
func tellOverrides(ctx context.Context, a *app, c *client.Client, stored ...dsv.Reference) {
	for _, layer := range a.set.layers {
		scope := resolve.Scope{Options: resolve.Options{Fallbacks: a.set.layersBelow(layer)}}
		var keys []dsv.Key
		for _, r := range stored {
			p, err := a.path(r.Reference)
			if err == nil && p.NS.String() == layer && r.State != dsv.RefSame {
				scope.NS = p.NS
				keys = append(keys, p.Key)
			}
		}
		for part := range slices.Chunk(keys, dsv.MaxBatchOps) {
			scope.TellOverrides(ctx, c, a.note, part)
		}
	}
}

// hintOfLayers says where else the project may have a secret that is not found, or returns "".
func (p *projectSettings) hintOfLayers(e *dsv.Error) string {
	ns, key, isSecret := strings.Cut(e.Path, ":")
	below := p.layersBelow(ns)
	if !isSecret || e.Code != dsv.CodeNotFound || len(below) == 0 {
		return ""
	}
	names := lists.Map(below, func(layer dsv.Namespace) string { return layer.String() + ":" + key })
	return "this looked only in " + ns + "; if the project takes it from a lower layer, name it " + strings.Join(names, " or ")
}
