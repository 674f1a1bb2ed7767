package secretio

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// Override says that a write would hide a value which an environment takes from a lower layer.
type Override struct {
	Layer   dsv.Namespace
	Unknown bool // the caller may not look into Layer, so it may also have no such value
}

// Overrides has the planned writes that are overrides.
type Overrides map[dsv.Path]Override

// keyEffect is the effect of a change of one secret on one environment.
type keyEffect struct {
	dsv.KeyEffect
	path        dsv.Path
	environment dsv.EnvironmentEffect
}

// effectsOf announces a change of secrets, and returns what the cluster says it will do.
func effectsOf(ctx context.Context, a *cmdutil.App, c *client.Client, change dsv.PlannedChange, paths []dsv.Path) (all []keyEffect, _ error) {
	keys := map[dsv.Namespace][]dsv.Key{}
	for _, p := range paths {
		keys[p.NS] = append(keys[p.NS], p.Key)
	}
	byName := func(a, b dsv.Namespace) int { return strings.Compare(a.String(), b.String()) }
	layers, err := a.PossibleLayers(ctx, c, slices.SortedFunc(maps.Keys(keys), byName))
	if err != nil {
		return nil, err
	}
	for _, ns := range layers {
		if err := a.AnnounceChange(ctx, c, ns); err != nil {
			return nil, err
		}
		change.Keys = keys[ns]
		effect, err := a.Effect(ctx, c, ns, change)
		if err != nil {
			return nil, err
		}
		for _, e := range effect.Environments {
			for _, k := range e.Keys {
				all = append(all, keyEffect{k, dsv.Path{NS: ns, Key: k.Key}, e})
			}
		}
	}
	return all, nil
}

// FindOverrides announces writes, and returns those that would hide a value of a lower layer.
func FindOverrides(ctx context.Context, a *cmdutil.App, c *client.Client, paths ...dsv.Path) (Overrides, error) {
	effects, err := effectsOf(ctx, a, c, dsv.PlannedChange{Op: dsv.OpPut}, paths)
	found := Overrides{}
	for _, e := range effects {
		lower := e.environment.Layers[:max(slices.Index(e.environment.Layers, e.path.NS), 0)]
		_, isFound := found[e.path]
		switch {
		case slices.Contains(lower, e.Before):
			found[e.path] = Override{Layer: e.Before}
		case e.Unknown && e.Before.IsZero() && len(lower) > 0 && !isFound:
			found[e.path] = Override{Layer: lower[len(lower)-1], Unknown: true}
		}
	}
	return found, err
}

// Paths returns the secrets to be written, in the order of their names.
func (all Overrides) Paths() []dsv.Path {
	return slices.SortedFunc(maps.Keys(all), func(a, b dsv.Path) int { return strings.Compare(a.String(), b.String()) })
}

// Note names the overrides. verb is "overrides", or "would override" for a plan.
func (all Overrides) Note(a *cmdutil.App, verb string) {
	for _, p := range all.Paths() {
		if o := all[p]; o.Unknown {
			a.Note("note: %s may override a value of %s, which you may not read", p, o.Layer)
		} else {
			a.Note("note: %s %s the value of %s, which stays as it is", p, verb, o.Layer)
		}
	}
}

// Fault returns the fault for an override by a command that makes only new secrets. advice says how to write it anyway.
func (o Override) Fault(p dsv.Path, advice string) dsv.Fault {
	detail := "has a different value, from " + o.Layer.String() + ": " + advice
	if o.Unknown {
		detail = "may have a value from " + o.Layer.String() + ", which you may not list or read: " + advice
	}
	return dsv.Fault{Name: p.Key.String(), Code: dsv.CodeExists, Detail: detail}
}

// Equal returns the version in the lower layer of each override that would change no value.
func (all Overrides) Equal(ctx context.Context, c *client.Client, valueOf func(dsv.Path) dsv.Secret) (map[dsv.Path]uint64, error) {
	byLayer := map[dsv.Namespace][]dsv.Path{}
	for p, o := range all {
		if !o.Unknown {
			byLayer[o.Layer] = append(byLayer[o.Layer], p)
		}
	}
	equal := map[dsv.Path]uint64{}
	for layer, paths := range byLayer {
		lower, err := readIfThere(ctx, c, layer, lists.Map(paths, func(p dsv.Path) dsv.Op { return dsv.Op{Kind: dsv.OpGet, Key: p.Key} }))
		if err != nil {
			return nil, err
		}
		for i, found := range lower {
			if found.Version != 0 && found.Value.Equal(valueOf(paths[i])) {
				equal[paths[i]] = found.Version
			}
			found.Value.Wipe()
		}
	}
	return equal, nil
}

// readIfThere reads in batches. A secret that is missing or denied gets the zero Found.
func readIfThere(ctx context.Context, c *client.Client, ns dsv.Namespace, gets []dsv.Op) ([]dsv.Found, error) {
	isAbsent := func(err error) bool { return dsv.KindOf(err) == dsv.KindNotFound || dsv.KindOf(err) == dsv.KindDenied }
	if found, err := migrate.GetAll(ctx, c, ns, gets); !isAbsent(err) {
		return found, err
	}
	return fanout.Map(ctx, fanout.Requests, gets, func(ctx context.Context, get dsv.Op) (dsv.Found, error) {
		found, err := c.Get(ctx, dsv.Path{NS: ns, Key: get.Key}, nil)
		if isAbsent(err) {
			return dsv.Found{}, nil
		}
		return found, err
	})
}

// PlanRemoval announces a delete, destroy, purge or move of secrets, and names the values that it uncovers. It returns a
// warning for each key that an environment cannot read afterwards.
func PlanRemoval(ctx context.Context, a *cmdutil.App, c *client.Client, change dsv.PlannedChange, paths ...dsv.Path) (warnings []string, _ error) {
	effects, err := effectsOf(ctx, a, c, change, paths)
	for _, e := range effects {
		name := a.EnvironmentName(e.environment.Namespace)
		switch {
		case e.Fault != "":
			warnings = append(warnings, fmt.Sprintf("afterwards, no program of the environment %s can read %s: %s", name, e.Key, e.Fault))
		case e.Before == e.path.NS && !e.After.IsZero() && e.After != e.Before:
			a.Note("note: the environment %s will take %s from %s", name, e.Key, e.After)
		}
	}
	return warnings, err
}

// NoteRemoval is PlanRemoval for a command that prints the warnings before it asks or writes.
func NoteRemoval(ctx context.Context, a *cmdutil.App, c *client.Client, op dsv.OpKind, paths ...dsv.Path) error {
	warnings, err := PlanRemoval(ctx, a, c, dsv.PlannedChange{Op: op}, paths...)
	for _, text := range warnings {
		a.Note("WARNING: %s", text)
	}
	return err
}
