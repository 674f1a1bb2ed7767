package secretcmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

// throughLayers lists the secrets of the command's layers, without the live ones that the environment does not use.
// A search for exposed values keeps those, since other environments use them.
func (o *listOptions) throughLayers(ctx context.Context, a *cmdutil.App, c *client.Client, filter dsv.ListOptions) ([]dsv.Name, error) {
	if len(o.layers) == 1 {
		return lookup.Names(ctx, a, c, a.Settings.Namespace, o.recursive, filter)
	}
	located, err := o.LocateAll(ctx, a, c, o.layers, o.recursive, false)
	if err != nil {
		return nil, err
	}
	var names []dsv.Name
	for _, layer := range slices.Backward(o.layers) {
		matching, err := lookup.Names(ctx, a, c, layer, o.recursive, filter)
		if err != nil {
			return nil, err
		}
		names = append(names, slices.DeleteFunc(matching, func(n dsv.Name) bool {
			at := located[secretio.NameBelow(layer, n)]
			isUsed := at.HasValue() && at.Layer.String() == n.Namespace
			return !isUsed && !n.Deleted && !o.filtersExposed()
		})...)
	}
	slices.SortStableFunc(names, func(a, b dsv.Name) int { return strings.Compare(a.Key, b.Key) })
	listsExpired := filter.Deleted || !filter.ExpiresBy.IsZero()
	for _, name := range slices.Sorted(maps.Keys(located)) {
		if at := located[name]; at.IsLost() || at.Fault.Code != "" && !listsExpired {
			a.Note("WARNING: %s is left out: %s %s", name, at.Fault.Name, at.Fault.Detail)
		}
	}
	return names, nil
}
