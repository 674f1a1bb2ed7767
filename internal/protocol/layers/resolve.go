package layers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Resolve returns the environment of a namespace, without values. Check it with [Refusal] before a value is read.
func Resolve(ctx context.Context, src Source, ns dsv.Namespace, o dsv.EnvironmentOptions) (dsv.Environment, error) {
	st, err := stackOf(ctx, src, ns, o.Inherits, o.At)
	if err != nil {
		return dsv.Environment{}, err
	}
	s := search{src: src, stack: st, keys: o.Keys}
	if err := s.run(ctx); err != nil {
		return dsv.Environment{}, err
	}
	env := dsv.Environment{Namespace: ns, Recorded: st.recorded, Layers: st.layers, Secrets: []dsv.Found{}}
	for _, key := range s.keys {
		t := s.trails[key]
		// Otherwise a reader of a recorded environment would lose access on the day that an override is deleted.
		if i := slices.IndexFunc(t, step.isDenied); i >= 0 {
			return dsv.Environment{}, t[i].Err
		}
		switch v := t.decide(st.layers, !o.At.IsZero()); {
		case v.giver != nil:
			env.Secrets = append(env.Secrets, v.giver.found())
		case v.fault != nil:
			env.Faults = append(env.Faults, *v.fault)
		case len(o.Keys) == 0:
		case v.arrival != nil:
			env.Faults = append(env.Faults, v.arrival.faultOfArrival())
		case v.lost != nil:
			env.Missing = append(env.Missing, dsv.MissingKey{Key: key, Layer: v.lost.path.NS, Gone: v.lost.gone, MovedTo: v.lost.movedTo})
		default:
			env.Missing = append(env.Missing, dsv.MissingKey{Key: key})
		}
	}
	if err := s.checkUnused(ctx, &env); err != nil {
		return dsv.Environment{}, err
	}
	return env, nil
}

// found returns the secret under the path that was asked for. A node must not choose where a value is from.
func (s step) found() dsv.Found {
	found := s.Found
	found.Namespace = s.path.NS.String()
	found.Key = s.path.Key.String()
	return found
}

// PathOf returns the path of a secret of an environment that [Resolve] has returned.
func PathOf(found dsv.Found) dsv.Path {
	path, _ := dsv.ParsePath(found.Namespace, found.Key) // It was a Path before.
	return path
}

// search looks keys up in the layers of one environment.
type search struct {
	src Source
	stack
	keys       []dsv.Key // run sorts them, and finds all if there are none
	everyLayer bool      // a key is also looked up below the layer that has it

	listed map[dsv.Namespace]map[dsv.Key]bool // nil if the keys were given
	trails map[dsv.Key]trail
}

func (s *search) run(ctx context.Context) error {
	s.everyLayer = s.everyLayer || s.recorded && len(s.keys) > 0
	if len(s.keys) == 0 {
		if err := s.list(ctx); err != nil {
			return err
		}
	}
	s.keys = slices.Compact(slices.SortedFunc(slices.Values(s.keys), byKey))
	s.trails = make(map[dsv.Key]trail, len(s.keys))
	for _, layer := range slices.Backward(s.layers) {
		if err := s.lookIn(ctx, layer); err != nil {
			return err
		}
	}
	return nil
}

// list finds the keys that may have a value in any layer.
func (s *search) list(ctx context.Context) error {
	s.listed = map[dsv.Namespace]map[dsv.Key]bool{}
	all := map[dsv.Key]bool{}
	for _, layer := range slices.Backward(s.layers) {
		keys, err := s.src.Keys(ctx, layer)
		if err != nil {
			return err
		}
		s.listed[layer] = keys
		for key, counts := range keys {
			if counts {
				all[key] = true
			}
		}
	}
	s.keys = slices.Collect(maps.Keys(all))
	return nil
}

// lookIn extends the trails that have reached a layer.
func (s *search) lookIn(ctx context.Context, layer dsv.Namespace) error {
	var sought []dsv.Key
	for _, key := range s.keys {
		_, isListed := s.listed[layer][key]
		if (isListed || s.listed == nil) && (s.everyLayer || s.trails[key].isOpen()) {
			sought = append(sought, key)
		}
	}
	if len(sought) == 0 {
		return nil
	}
	states, err := s.src.Look(ctx, layer, sought)
	if err != nil {
		return err
	}
	for i, key := range sought {
		s.trails[key] = append(s.trails[key], step{dsv.Path{NS: layer, Key: key}, states[i]})
	}
	return nil
}

// checkUnused refuses layers whose names may be misspelt, because their overrides would be missing, and a program would
// start on shared values.
func (s *search) checkUnused(ctx context.Context, env *dsv.Environment) error {
	if len(s.layers) == 1 {
		return nil
	}
	for _, layer := range slices.Backward(s.layers) {
		isLast := layer == env.Namespace
		if isLast && s.recorded {
			continue
		}
		isUnused, err := s.isUnused(ctx, layer)
		switch {
		case err != nil && dsv.KindOf(err) != dsv.KindDenied:
			return err
		case err != nil && isLast:
			env.Unchecked = append(env.Unchecked, layer)
		case !isUnused:
		case isLast:
			return dsv.E(dsv.KindNotFound, dsv.CodeUnusedLayer, fmt.Sprintf(
				"the last layer %s has never had a secret: check its name. If it is to have none, run dsvctl ns inherit %[1]s %s",
				layer, strings.ReplaceAll(Join(s.layers[:len(s.layers)-1]), ",", " ")))
		default:
			return UnusedLowerLayer(layer)
		}
	}
	return nil
}

// UnusedLowerLayer returns the error for inheriting from a namespace that has never had a secret.
func UnusedLowerLayer(layer dsv.Namespace) error {
	return &dsv.Error{Kind: dsv.KindNotFound, Code: dsv.CodeUnusedLayer, Field: "inherits", Detail: fmt.Sprintf(
		"from %s, which has never had a secret: check its name. If it is to have none, run dsvctl ns inherit %[1]s --none", layer)}
}

// IsLastUnused reports whether a read has failed because the last layer has never had a secret.
func IsLastUnused(err error) bool {
	return dsv.CodeOf(err) == dsv.CodeUnusedLayer && dsv.AsError(err).Field == ""
}

// isUnused reports whether a layer has never had a secret, and is no environment either.
func (s *search) isUnused(ctx context.Context, layer dsv.Namespace) (bool, error) {
	for _, t := range s.trails {
		if slices.ContainsFunc(t, func(each step) bool { return each.path.NS == layer && each.Err == nil }) {
			return false, nil
		}
	}
	if len(s.listed[layer]) > 0 {
		return false, nil
	}
	return isUnused(ctx, s.src, layer)
}

func isUnused(ctx context.Context, src Source, layer dsv.Namespace) (bool, error) {
	if hasNone, err := src.IsUnused(ctx, layer); err != nil || !hasNone {
		return false, err
	}
	record, err := src.Inheritance(ctx, layer)
	return err == nil && !record.Recorded, err
}

// Refusal returns the error for an environment whose values must not be read, or nil. It is no 404, which would say
// that the whole environment is gone.
func Refusal(env dsv.Environment) error {
	if len(env.Faults) == 0 {
		return nil
	}
	detail := env.Faults[0].Name + " " + env.Faults[0].Detail
	if more := len(env.Faults) - 1; more > 0 {
		detail += fmt.Sprintf(" (and %d more)", more)
	}
	return &dsv.Error{Kind: dsv.KindUnprocessable, Code: dsv.CodeUnprocessable, Detail: detail, Faults: env.Faults}
}

// One returns the secret of an environment that was read for one key, or the 404 that says what became of it.
func One(env dsv.Environment) (dsv.Found, error) {
	if len(env.Secrets) > 0 {
		return env.Secrets[0], nil
	}
	e := dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the secret does not exist in "+Join(env.Layers))
	for _, missing := range env.Missing {
		e.Gone = missing.Gone
		e.MovedTo = missing.MovedTo
	}
	return dsv.Found{}, e
}
