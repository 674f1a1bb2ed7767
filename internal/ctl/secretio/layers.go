package secretio

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// TakesLayers lets a command take the layers of the project, or of a list with commas. The last is the command's own,
// and the others are fallbacks. Without any, a read goes through the layers that the namespace has recorded.
func (o *ReadOptions) TakesLayers(a *cmdutil.App, cmd *cobra.Command) {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		a.NoteDroppedLayers(cmd.Context())
		return o.UseLayers(a)
	}
}

// TakesNamedLayers is like TakesLayers, except that the layers of a project count only if they have a name. Scripts in
// the other projects rely on the command to look in the last layer alone. A first argument with NS: has no layers.
func (o *ReadOptions) TakesNamedLayers(a *cmdutil.App, cmd *cobra.Command) {
	cmd.PreRunE = func(cmd *cobra.Command, list []string) error {
		if ns, _, isNamed := strings.Cut(cmp.Or(list...), ":"); isNamed && ns != "" {
			return nil
		}
		if a.Settings.Layers != nil && a.Settings.Environment == "" {
			return nil
		}
		if a.Settings.StackOf(a.Settings.Namespace).Name != "" {
			a.NoteDroppedLayers(cmd.Context())
		}
		return o.UseLayers(a)
	}
}

// UseLayers makes all layers of the app but the last the fallbacks.
func (o *ReadOptions) UseLayers(a *cmdutil.App) (err error) {
	names := a.Settings.Namespaces()
	if len(names) < 2 {
		return nil
	}
	if slices.Contains(names, "") {
		return cmdutil.Usage("the list of namespaces has an empty entry: is a variable not set? Give it a value, or leave it out")
	}
	a.Settings.Namespace = names[len(names)-1]
	o.Fallbacks, err = parseLayers(names[:len(names)-1])
	return err
}

// LayersOf returns the layers through which the command reads a namespace, which is the last of them. A name that
// stands for all namespaces, or that the read will refuse, has no others.
func (o *ReadOptions) LayersOf(ctx context.Context, a *cmdutil.App, c *client.Client, name string) ([]string, error) {
	name = strings.Trim(name, "/")
	ns, err := dsv.ParseNamespace(name)
	if err != nil {
		return o.givenLayers(name), nil
	}
	layers, err := o.lookup(a).LayersOf(ctx, c, ns)
	return lists.Map(layers, dsv.Namespace.String), err
}

// Path parses an argument of the form [NS:]KEY. A key alone stands for the secret that dsvctl run would take, or for
// that of the last layer if no layer has it.
func (o *ReadOptions) Path(ctx context.Context, a *cmdutil.App, c *client.Client, arg string) (dsv.Path, error) {
	p, err := a.Path(arg)
	if err != nil || strings.Contains(arg, ":") {
		return p, err
	}
	layers, err := o.LayersOf(ctx, a, c, p.NS.String())
	if err != nil || len(layers) == 1 {
		return p, err
	}
	found, err := o.lookup(a).Locate(ctx, c, a.Note, p.NS, []dsv.Key{p.Key})
	at := found.Keys[p.Key]
	switch {
	case err != nil:
		return p, err
	case at.IsLost():
		return p, dsv.E(dsv.KindGone, at.Fault.Code, at.Fault.Name+" "+at.Fault.Detail)
	case at.Layer.IsZero():
		a.Note("note: none of the layers %s has %s", strings.Join(layers, ", "), p.Key)
		return p, nil
	case at.HasValue():
		a.Note("note: %s comes from %s", p.Key, at.Layer)
	}
	return dsv.Path{NS: at.Layer, Key: p.Key}, nil
}

// KeysAmong returns the names that are keys, and not secrets of a namespace below.
func KeysAmong(names []string) []dsv.Key {
	return lists.FilterMap(names, func(name string) (dsv.Key, bool) {
		key, err := dsv.ParseKey(name)
		return key, err == nil
	})
}

// WarnIfUnused warns of a layer that has never had a secret, and so may be misspelt.
func (o *ReadOptions) WarnIfUnused(ctx context.Context, a *cmdutil.App, c *client.Client, layer string) {
	ns, err := dsv.ParseNamespace(layer)
	if err != nil {
		return
	}
	page, err := c.List(ctx, ns, &dsv.ListOptions{Limit: 1, Deleted: true, SyncMarks: true, Consistency: o.Consistency})
	if err == nil && len(page.Names) == 0 && page.Next == "" {
		a.Note("WARNING: there is no secret in %s, and there never was: check the namespace", ns)
	}
}

// NoteOrigins says from which layer each name comes, if a named or recorded environment inherits any of them.
func NoteOrigins(a *cmdutil.App, read *ReadOptions, origins map[string]string) {
	all := slices.Sorted(maps.Keys(origins))
	own := strings.Trim(a.Settings.Namespace, "/")
	layers := read.givenLayers(own)
	if len(read.Fallbacks) == 0 {
		lower := slices.DeleteFunc(slices.Sorted(maps.Values(origins)), func(layer string) bool { return layer == own })
		layers = append(slices.Compact(lower), own)
	}
	if len(layers) > 1 && (a.Settings.Environment != "" || len(read.Fallbacks) == 0) {
		for _, layer := range layers {
			names := lists.FilterMap(all, func(name string) (string, bool) { return name, origins[name] == layer })
			if len(names) > 0 {
				a.Note("from %s: %s", layer, strings.Join(names, ", "))
			}
		}
	}
	NotePersonal(a, all...)
}

// OriginsOf returns the layer of each key that a file has read without naming its namespace.
func OriginsOf(e *resolve.File) map[string]string {
	origins := map[string]string{}
	for _, r := range e.References() {
		r.HasDefault = false
		if _, found := e.Lookup(r); found && r.NS.IsZero() && r.Kind == dotenv.Secret {
			origins[r.Key.String()] = e.LayerOf(r.Key).String()
		}
	}
	return origins
}

// NotePersonal says which of the names the developer's personal file overrides. Only dsvctl run takes that file, so
// that a personal value never ends up in an export or in another environment.
func NotePersonal(a *cmdutil.App, names ...string) {
	path, err := a.Settings.PersonalFile()
	if err != nil {
		a.Note("WARNING: dsvctl run would refuse the personal file: %v", err)
	}
	if path == "" {
		return
	}
	personal := resolve.Peek(path)
	if personal == nil {
		a.Note("WARNING: dsvctl run would refuse the personal file %s: dsvctl env check %[1]s says why", path)
		return
	}
	values := personal.PlainValues()
	overridden := lists.FilterMap(names, func(name string) (string, bool) {
		_, found := values[name]
		return name, found
	})
	if len(overridden) > 0 {
		a.Note("note: for dsvctl run, %s overrides %s", path, strings.Join(overridden, ", "))
	}
}
