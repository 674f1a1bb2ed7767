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

// TakesLayers lets a command read through the layers of the project, or of a list with commas. The last is the command's
// own, and the others are fallbacks.
func (o *ReadOptions) TakesLayers(a *cmdutil.App, cmd *cobra.Command) {
	cmd.PreRunE = func(*cobra.Command, []string) error {
		a.NoteDroppedLayers()
		return o.UseLayers(a)
	}
}

// TakesNamedLayers is like TakesLayers, except that the layers of a project count only if they have a name. Scripts in
// the other projects rely on the command to look in the last layer alone. A first argument with NS: has no layers.
func (o *ReadOptions) TakesNamedLayers(a *cmdutil.App, cmd *cobra.Command) {
	cmd.PreRunE = func(_ *cobra.Command, list []string) error {
		if ns, _, isNamed := strings.Cut(cmp.Or(list...), ":"); isNamed && ns != "" {
			return nil
		}
		if a.Settings.Layers != nil && a.Settings.Environment == "" {
			return nil
		}
		if a.Settings.StackOf(a.Settings.Namespace).Name != "" {
			a.NoteDroppedLayers()
		}
		return o.UseLayers(a)
	}
}

// UseLayers makes all layers of the app but the last the fallbacks.
func (o *ReadOptions) UseLayers(a *cmdutil.App) error {
	names := a.Settings.Namespaces()
	if len(names) < 2 {
		return nil
	}
	if slices.Contains(names, "") {
		return cmdutil.Usage("the list of namespaces has an empty entry: is a variable not set? Give it a value, or leave it out")
	}
	a.Settings.Namespace = names[len(names)-1]
	for _, name := range names[:len(names)-1] {
		ns, err := dsv.ParseNamespace(name)
		if err != nil {
			return err
		}
		o.Fallbacks = append(o.Fallbacks, ns)
	}
	return nil
}

// Locate finds the layer of each key, among ns and the fallbacks.
func (o *ReadOptions) Locate(ctx context.Context, c *client.Client, ns dsv.Namespace, keys []dsv.Key) (map[dsv.Key]resolve.Location, error) {
	scope := resolve.Scope{Options: resolve.Options{Fallbacks: o.Fallbacks, At: o.At.Time, Consistency: o.Consistency, Pinned: o.Pinned}, NS: ns}
	return scope.Locate(ctx, c, keys)
}

// Path parses an argument of the form [NS:]KEY. A key alone stands for the secret that dsvctl run would take, or for
// that of the last layer if no layer has it.
func (o *ReadOptions) Path(ctx context.Context, a *cmdutil.App, c *client.Client, arg string) (dsv.Path, error) {
	p, err := a.Path(arg)
	if err != nil || strings.Contains(arg, ":") || len(o.Fallbacks) == 0 {
		return p, err
	}
	found, err := o.Locate(ctx, c, p.NS, []dsv.Key{p.Key})
	at := found[p.Key]
	switch {
	case err != nil:
		return p, err
	case at.Layer.IsZero():
		a.Note("note: none of the layers %s has %s", strings.Join(o.layersOf(p.NS.String()), ", "), p.Key)
		return p, nil
	}
	for _, override := range at.Overrides {
		o.WarnIfUnused(ctx, a, c, override.Path.NS.String())
	}
	if err := resolve.CheckFallThrough(a.Note, at.Overrides, at.Layer, o.At.Time); err != nil {
		return p, err
	}
	if at.State.State == dsv.RefFound {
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
	if isUnused, _ := resolve.IsUnused(ctx, c, ns, o.Consistency); isUnused {
		a.Note(resolve.UnusedWarning, ns)
	}
}

// NoteOrigins says from which layer of a named environment each name comes.
func NoteOrigins(a *cmdutil.App, origins map[string]string) {
	all := slices.Sorted(maps.Keys(origins))
	if a.Settings.Environment != "" && len(a.Settings.Layers) > 1 {
		for _, layer := range a.Settings.Layers {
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
