package secretcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

// throughLayers lists the secrets of the command's layers, without the live ones that a later layer overrides. A search
// for exposed values keeps those, since other environments use them.
func (o *listOptions) throughLayers(ctx context.Context, a *cmdutil.App, c *client.Client, filter dsv.ListOptions) ([]dsv.Name, error) {
	if len(o.Fallbacks) == 0 {
		return lookup.Names(ctx, a, c, a.Settings.Namespace, o.recursive, filter)
	}
	var names []dsv.Name
	overridden := map[string]bool{}
	removed := map[string]bool{} // deleted or destroyed in a later layer, which a list does not tell apart
	var uncovered []string
	layers := append(lists.Map(o.Fallbacks, dsv.Namespace.String), a.Settings.Namespace)
	for _, layer := range slices.Backward(layers) {
		matching, err := lookup.Names(ctx, a, c, layer, o.recursive, filter)
		if err != nil {
			return nil, err
		}
		for _, n := range matching {
			name := secretio.NameBelow(layer, n)
			if overridden[name] && !n.Deleted && !o.filtersExposed() {
				continue
			}
			names = append(names, n)
			if removed[name] && !n.Deleted {
				uncovered = append(uncovered, name)
			}
		}
		// An override counts even if it does not match the filter.
		all, err := lookup.Names(ctx, a, c, layer, o.recursive, dsv.ListOptions{Prefix: filter.Prefix, Deleted: true, Consistency: filter.Consistency})
		if err != nil {
			return nil, err
		}
		if len(all) == 0 {
			o.WarnIfUnused(ctx, a, c, layer)
		}
		for _, n := range all {
			if name := secretio.NameBelow(layer, n); !n.Deleted || !n.Expires.IsZero() {
				overridden[name] = true
			} else {
				removed[name] = true
			}
			if n.Deleted && !n.Expires.IsZero() && !filter.Deleted && filter.ExpiresBy.IsZero() { // It hides a lower layer.
				a.Note("WARNING: %s:%s is left out: it expired at %s", n.Namespace, n.Key, output.FormatTime(n.Expires))
			}
		}
	}
	slices.SortStableFunc(names, func(a, b dsv.Name) int { return strings.Compare(a.Key, b.Key) })
	if o.filtersExposed() {
		return names, nil
	}
	return o.withoutBlocked(ctx, a, c, names, uncovered)
}

// withoutBlocked drops those of the uncovered secrets that dsvctl run would refuse, because their override was destroyed.
func (o *listOptions) withoutBlocked(ctx context.Context, a *cmdutil.App, c *client.Client, names []dsv.Name, uncovered []string) ([]dsv.Name, error) {
	ns, err := a.Namespace()
	if err != nil {
		return nil, err
	}
	keys := secretio.KeysAmong(uncovered)
	found, err := o.Locate(ctx, c, ns, keys)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		at := found[key]
		if refusal := resolve.CheckFallThrough(a.Note, at.Overrides, at.Layer, time.Time{}); refusal != nil {
			a.Note("WARNING: %s is left out: %v", key, refusal)
			names = slices.DeleteFunc(names, func(n dsv.Name) bool { return n.Key == key.String() && n.Namespace == at.Layer.String() })
		}
	}
	return names, nil
}
