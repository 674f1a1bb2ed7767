package secretio

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// question is one request of LocateAll.
type question struct {
	layers []dsv.Namespace
	keys   []dsv.Key // nil for all
}

// LocateAll asks where several layers have each of their secrets, by KEY or sub/namespace:KEY. If recursive is set, the
// namespaces of one name below the layers are layers too. With withGone, it also has the names without a value.
func (o *ReadOptions) LocateAll(
	ctx context.Context, a *cmdutil.App, c *client.Client, layers []string, recursive, withGone bool,
) (map[string]resolve.Location, error) {
	me, err := lookup.Rights(ctx, c)
	if err != nil {
		return nil, err
	}
	top, err := parseLayers(layers)
	if err != nil {
		return nil, err
	}
	// Only layers that nobody has recorded may give a part, as a single namespace does.
	isPartial := len(o.Fallbacks) > 0 && slices.ContainsFunc(top, func(ns dsv.Namespace) bool { return me.AllowNamespace(auth.List, ns) != nil })
	questions := map[string]*question{"": {layers: top}}
	all := map[string]resolve.Location{}
	labels := map[dsv.Path]dsv.Labels{} // The answer for some keys, or for an earlier time, may lack them.
	if recursive || withGone || isPartial || !o.At.IsZero() {
		for _, layer := range layers {
			listed, err := lookup.Listed(ctx, a, c, layer, recursive, o.listOptions(withGone || recursive))
			if err != nil {
				return nil, err
			}
			for _, n := range listed {
				all[NameBelow(layer, n.Name)] = resolve.Location{}
				labels[n.Path] = n.Labels
				addQuestion(questions, strings.Trim(strings.TrimPrefix(n.Namespace, layer), "/"), n.Path)
			}
		}
	}
	if !isPartial {
		questions[""].keys = nil
	}
	for below, q := range questions {
		last := len(q.layers) - 1
		options := o.lookup(a)
		options.Fallbacks = q.layers[:last]
		found, err := options.Locate(ctx, c, a.Note, q.layers[last], q.keys)
		if err == nil && found.Recorded && below == "" && isPartial {
			err = dsv.E(dsv.KindDenied, dsv.CodeDenied, "all of "+found.Namespace.String()+" needs the list right on all keys of "+strings.Join(layers, ", "))
		}
		if err != nil {
			return nil, err
		}
		for key, at := range found.Keys {
			if listed, isListed := labels[dsv.Path{NS: at.Layer, Key: key}]; isListed {
				at.Secret.Labels = listed
			}
			all[strings.TrimPrefix(below+":"+key.String(), ":")] = at
		}
	}
	return all, nil
}

// addQuestion adds a secret to the question for its place below its layer. The lowest layer must come first.
func addQuestion(questions map[string]*question, below string, p dsv.Path) {
	if questions[below] == nil {
		questions[below] = new(question)
	}
	q := questions[below]
	q.keys = append(q.keys, p.Key)
	if !slices.Contains(q.layers, p.NS) {
		q.layers = append(q.layers, p.NS)
	}
}

func parseLayers(names []string) (layers []dsv.Namespace, _ error) {
	for _, name := range names {
		ns, err := dsv.ParseNamespace(name)
		if err != nil {
			return nil, err
		}
		layers = append(layers, ns)
	}
	return layers, nil
}
