package cmdutil

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/project"
)

// Effect asks the cluster what a change will do to the recorded environments, and to those of the project. It refuses
// if the project and the cluster disagree about one of them.
func (a *App) Effect(ctx context.Context, c *client.Client, ns dsv.Namespace, change dsv.PlannedChange) (dsv.Effect, error) {
	if slices.Contains(a.plain, ns) {
		return dsv.Effect{}, nil
	}
	unrecorded := lists.Map(a.Settings.stacksHere(), func(e project.Environment) []dsv.Namespace { return namespacesOf(e.Namespaces) })
	// A change in the lowest layer neither hides nor uncovers a value.
	unrecorded = slices.DeleteFunc(append(unrecorded, a.givenLayers), func(layers []dsv.Namespace) bool { return slices.Index(layers, ns) < 1 })
	if len(change.Keys) > 0 {
		change.Unrecorded = unrecorded
	}
	effect, err := askEffect(ctx, c, ns, change)
	if dsv.CodeOf(err) == dsv.CodeDenied { // The write says which right is missing.
		return dsv.Effect{}, nil
	}
	if err != nil {
		return effect, err
	}
	if len(effect.Environments) == 0 && effect.Hidden == 0 && len(unrecorded) == 0 {
		a.plain = append(a.plain, ns)
	}
	for _, e := range effect.Environments {
		if e.Namespace == ns {
			return effect, a.checkAgrees(ns, e.Layers[:len(e.Layers)-1])
		}
	}
	return effect, nil
}

// PossibleLayers returns the namespaces without those for which Effect and AnnounceChange would surely have nothing to say.
func (a *App) PossibleLayers(ctx context.Context, c *client.Client, namespaces []dsv.Namespace) ([]dsv.Namespace, error) {
	layers, err := preflight.PossibleLayers(ctx, c, namespaces)
	if err == nil && len(layers) > fanout.Requests { // The caller would ask about one after the other.
		layers, err = fanout.Map(ctx, fanout.Requests, layers, func(ctx context.Context, ns dsv.Namespace) (dsv.Namespace, error) {
			effect, err := askEffect(ctx, c, ns, dsv.PlannedChange{Op: dsv.OpPut})
			if dsv.CodeOf(err) == dsv.CodeDenied || err == nil && len(effect.Environments)+effect.Hidden == 0 {
				return dsv.Namespace{}, nil
			}
			return ns, err
		})
	}
	layers = slices.Concat(layers, a.givenLayers)
	for _, e := range slices.Concat(a.Settings.Environments(), a.Settings.stacksHere()) {
		layers = append(layers, namespacesOf(e.Namespaces)...)
	}
	isLayer := lists.Set(layers)
	return lists.FilterMap(namespaces, func(ns dsv.Namespace) (dsv.Namespace, bool) { return ns, isLayer[ns] }), err
}

// sharingTimeout bounds the question who shares a namespace, which needs all partitions of the log.
const sharingTimeout = 5 * time.Second

// askEffect is Client.Effect, except that an outage of other partitions stops no write to a plain namespace.
func askEffect(ctx context.Context, c *client.Client, ns dsv.Namespace, change dsv.PlannedChange) (dsv.Effect, error) {
	if len(change.Keys) > 0 {
		return c.Effect(ctx, ns, change)
	}
	brief, cancel := context.WithTimeout(ctx, sharingTimeout)
	defer cancel()
	effect, err := c.Effect(brief, ns, change)
	if err == nil || brief.Err() == nil {
		return effect, err
	}
	record, err := c.Inheritance(ctx, ns, nil)
	if record.Recorded {
		effect.Environments = []dsv.EnvironmentEffect{{Namespace: ns, Layers: append(record.Inherits, ns)}}
	}
	return effect, err
}

// WithLayers returns a copy of the app for which Effect also knows an environment that -n has given.
func (a *App) WithLayers(lower []dsv.Namespace, own dsv.Namespace) *App {
	other := *a
	other.plain = nil
	other.givenLayers = append(slices.Clip(lower), own)
	return &other
}

// AnnounceChange says if several environments share a namespace. Every command that writes calls it before it asks,
// writes or ends a dry run.
func (a *App) AnnounceChange(ctx context.Context, c *client.Client, ns dsv.Namespace) error {
	effect, err := a.Effect(ctx, c, ns, dsv.PlannedChange{Op: dsv.OpPut})
	if err != nil {
		return err
	}
	users := a.Settings.UsersOf(ns.String())
	isNews := effect.Hidden > 0
	for _, e := range effect.Environments {
		isInProject := slices.ContainsFunc(a.Settings.stacksHere(), func(own project.Environment) bool {
			return own.Own() == e.Namespace.String() && slices.Contains(own.Namespaces, ns.String())
		})
		if !isInProject {
			users = append(users, a.EnvironmentName(e.Namespace))
			isNews = isNews || e.Namespace != ns
		}
	}
	if len(users) < 2 && !isNews {
		return nil
	}
	noun := "environments"
	if len(users)+effect.Hidden == 1 {
		noun = "environment"
	}
	switch names := strings.Join(users, ", "); {
	case effect.Hidden == 0:
		a.noteOnce("note: %s is shared by the %s %s", ns, noun, names)
	case len(users) == 0:
		a.noteOnce("note: %s is shared by %s that you may not list", ns, output.Pluralize(effect.Hidden, "environment"))
	default:
		a.noteOnce("note: %s is shared by the %s %s, and by %d more", ns, noun, names, effect.Hidden)
	}
	return nil
}

// AnnounceTreeChange is AnnounceChange for all layers in and below a namespace. The tree "" has them all. It refuses a
// tree with a layer in another cluster, which the change would seem to cover and yet not reach.
func (a *App) AnnounceTreeChange(ctx context.Context, c *client.Client, tree string) error {
	isInTree := func(layer dsv.Namespace) bool { return tree == "" || dsv.LiesUnder(layer.String(), tree) }
	var layers []dsv.Namespace
	for _, e := range a.Settings.Environments() {
		layers = append(layers, namespacesOf(e.Namespaces)...)
	}
	for _, layer := range layers {
		if err := a.CheckCluster(layer); err != nil && isInTree(layer) {
			return err
		}
	}
	recorded, err := c.Environments(ctx, dsv.EnvironmentsOptions{})
	if err != nil && dsv.CodeOf(err) != dsv.CodeDenied {
		return err
	}
	for _, e := range recorded.Environments {
		layers = append(layers, e.Inherits...)
	}
	if root, err := dsv.ParseNamespace(tree); err == nil && len(layers) > 0 {
		layers = append(layers, root)
	}
	for i, layer := range layers {
		if !isInTree(layer) || slices.Contains(layers[:i], layer) {
			continue
		}
		if err := a.AnnounceChange(ctx, c, layer); err != nil {
			return err
		}
	}
	return nil
}

// EnvironmentName returns the project's name for the environment whose last layer is ns, or else that of ns.
func (a *App) EnvironmentName(ns dsv.Namespace) string {
	for _, e := range a.Settings.stacksHere() {
		if e.Own() == ns.String() && e.Name != "" {
			return e.Name
		}
	}
	return ns.String()
}

// Inherits returns the layers below ns: those that the cluster has recorded, or else those that the project has.
func (a *App) Inherits(ctx context.Context, c *client.Client, ns dsv.Namespace) ([]dsv.Namespace, error) {
	record, err := c.Inheritance(ctx, ns, nil)
	isWithheld := dsv.CodeOf(err) == dsv.CodeDenied || dsv.CodeOf(err) == dsv.CodeProtected
	switch {
	case err != nil && !isWithheld:
		return nil, err
	case record.Recorded:
		return record.Inherits, a.checkAgrees(ns, record.Inherits)
	}
	return a.Settings.LayersBelow(ns.String()), nil
}

// checkAgrees refuses to go on if the project gives ns other layers than the cluster does.
func (a *App) checkAgrees(ns dsv.Namespace, inherits []dsv.Namespace) error {
	text := func(layers []dsv.Namespace) string {
		return strings.Join(lists.Map(layers, dsv.Namespace.String), ", ")
	}
	var own [][]dsv.Namespace
	for _, e := range a.Settings.stacksHere() {
		if e.Own() == ns.String() && len(e.Namespaces) > 1 {
			own = append(own, namespacesOf(e.Namespaces[:len(e.Namespaces)-1]))
		}
	}
	if len(own) == 0 || slices.ContainsFunc(own, func(layers []dsv.Namespace) bool { return slices.Equal(layers, inherits) }) {
		return nil
	}
	return dsv.E(dsv.KindConflict, dsv.CodeOtherLayers, fmt.Sprintf(
		"%s inherits from [%s] in the cluster, but from [%s] in %s: name only %[1]s there, or change the record with dsvctl ns inherit",
		ns, text(inherits), text(own[0]), a.Settings.Project.Path))
}

// namespacesOf parses the layers of a project, which were checked when its file was read.
func namespacesOf(names []string) []dsv.Namespace {
	return lists.FilterMap(names, func(name string) (dsv.Namespace, bool) {
		layer, err := dsv.ParseNamespace(name)
		return layer, err == nil
	})
}
