package secretio

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// NoteOverrides names those of the stored secrets that hide a value of a lower layer of the project.
func NoteOverrides(ctx context.Context, a *cmdutil.App, c *client.Client, stored ...dsv.Reference) {
	noteOverrides(ctx, a, c, stored, "overrides")
}

// NotePlannedOverrides is NoteOverrides for secrets that are not stored yet. It returns the hidden layer of each.
func NotePlannedOverrides(ctx context.Context, a *cmdutil.App, c *client.Client, planned ...dsv.Reference) map[string]string {
	return noteOverrides(ctx, a, c, planned, "would override")
}

func noteOverrides(ctx context.Context, a *cmdutil.App, c *client.Client, rows []dsv.Reference, verb string) map[string]string {
	written := map[dsv.Namespace][]dsv.Key{}
	for _, r := range rows {
		if p, err := a.Path(r.Reference); err == nil && r.State != dsv.RefSame {
			written[p.NS] = append(written[p.NS], p.Key)
		}
	}
	hidden := map[string]string{}
	byName := func(a, b dsv.Namespace) int { return strings.Compare(a.String(), b.String()) }
	for _, ns := range slices.SortedFunc(maps.Keys(written), byName) {
		scope := resolve.Scope{Options: resolve.Options{Fallbacks: a.Settings.LayersBelow(ns.String())}, NS: ns}
		for key, layer := range scope.ReportOverrides(ctx, c, a.Note, written[ns], verb) {
			hidden[dsv.Path{NS: ns, Key: key}.String()] = layer.String()
		}
		a.AnnounceChange(ns.String())
	}
	return hidden
}

// LayerBelow returns the lower layer whose value the secret p of a named environment hides, or would hide. It returns
// false if there is none, or if that cannot be told.
func LayerBelow(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path) (dsv.Namespace, bool) {
	below := a.Settings.LayersBelow(p.NS.String())
	if a.Settings.StackOf(p.NS.String()).Name == "" {
		return dsv.Namespace{}, false
	}
	last := len(below) - 1
	read := ReadOptions{Fallbacks: below[:last]}
	found, err := read.Locate(ctx, c, below[last], []dsv.Key{p.Key})
	return found[p.Key].Layer, err == nil && found[p.Key].State.State == dsv.RefFound
}

// NoteUncovered says which value counts after an override of a named environment was removed.
func NoteUncovered(ctx context.Context, a *cmdutil.App, c *client.Client, removed dsv.Path) {
	if layer, found := LayerBelow(ctx, a, c, removed); found {
		a.Note("note: the environment %s now takes %s from %s", a.Settings.StackOf(removed.NS.String()).Name, removed.Key, layer)
	}
}
