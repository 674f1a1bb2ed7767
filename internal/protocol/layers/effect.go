package layers

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// Effect returns what a change in ns will do. users has the recorded environments with that layer.
func Effect(ctx context.Context, src Source, ns dsv.Namespace, change dsv.PlannedChange, users dsv.Environments) (dsv.Effect, error) {
	after, err := stateAfter(change)
	if err != nil {
		return dsv.Effect{}, err
	}
	stacks, err := stacksWith(ctx, src, ns, users, change.Unrecorded)
	if err != nil {
		return dsv.Effect{}, err
	}
	isEnvironment := slices.ContainsFunc(users.Environments, func(user dsv.Inheritance) bool { return user.Namespace == ns })
	out := dsv.Effect{Environments: []dsv.EnvironmentEffect{}, Hidden: users.Hidden}
	for _, st := range stacks {
		e := dsv.EnvironmentEffect{Namespace: st.layers[len(st.layers)-1], Layers: st.layers, Keys: []dsv.KeyEffect{}}
		s := search{src: src, stack: st, keys: change.Keys, everyLayer: true}
		if len(change.Keys) > 0 {
			if err := s.run(ctx); err != nil {
				return dsv.Effect{}, err
			}
		}
		for _, key := range s.keys {
			before := s.trails[key]
			changed := before.changed(ns, isEnvironment, change, after)
			e.Keys = append(e.Keys, compare(key, before.decide(st.layers, false), changed.decide(st.layers, false)))
		}
		out.Environments = append(out.Environments, e)
	}
	slices.SortStableFunc(out.Environments, func(a, b dsv.EnvironmentEffect) int {
		return strings.Compare(a.Namespace.String(), b.Namespace.String())
	})
	return out, nil
}

// stacksWith returns the layers of each environment that has ns among them.
func stacksWith(ctx context.Context, src Source, ns dsv.Namespace, users dsv.Environments, unrecorded [][]dsv.Namespace) (stacks []stack, _ error) {
	for _, user := range users.Environments {
		stacks = append(stacks, stack{layers: distinct(user.Inherits, user.Namespace), recorded: true})
	}
	for _, layers := range unrecorded {
		if !slices.Contains(layers, ns) {
			continue
		}
		last := layers[len(layers)-1]
		record, err := src.Inheritance(ctx, last)
		if err != nil && dsv.KindOf(err) != dsv.KindDenied {
			return nil, err
		}
		st := stack{layers: distinct(layers, last)}
		if !record.Recorded && !slices.ContainsFunc(stacks, func(other stack) bool { return slices.Equal(other.layers, st.layers) }) {
			stacks = append(stacks, st)
		}
	}
	return stacks, nil
}

// stateAfter returns the error that a read of a changed secret will get.
func stateAfter(change dsv.PlannedChange) (*dsv.Error, error) {
	absent := dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the secret does not exist")
	switch {
	case !change.MovedTo.IsZero() && change.Op != dsv.OpPurge:
		return nil, dsv.Invalid("moved_to", "is only for the op purge")
	case change.Op == dsv.OpPut:
		return nil, nil
	case change.Op == dsv.OpDelete:
	case change.Op == dsv.OpDestroy:
		absent.Gone = dsv.GoneDestroyed
	case change.Op != dsv.OpPurge:
		return nil, dsv.Invalid("op", "must be put, delete, destroy or purge")
	case change.MovedTo.IsZero():
		absent.Gone = dsv.GonePurged
	default:
		absent.Gone = dsv.GoneMoved
	}
	return absent, nil
}

// changed returns a copy of the trail as it will be after a change in ns. absent is from stateAfter.
func (t trail) changed(ns dsv.Namespace, isEnvironment bool, change dsv.PlannedChange, absent *dsv.Error) trail {
	t = slices.Clone(t)
	own := &t[slices.IndexFunc(t, func(s step) bool { return s.path.NS == ns })]
	wasAbsent := dsv.CodeOf(own.Err) == dsv.CodeNotFound
	switch {
	case absent == nil:
		own.Err = nil
		return t
	case wasAbsent && change.Op != dsv.OpPurge: // There is no live version to remove.
		return t
	case wasAbsent && isEnvironment && change.MovedTo.IsZero(): // There, a purge leaves a delete as it is.
		return t
	}
	gone := *absent
	own.Err = &gone
	if !change.MovedTo.IsZero() {
		gone.MovedTo = dsv.Path{NS: change.MovedTo, Key: own.path.Key}.String()
	}
	if i := slices.IndexFunc(t, func(s step) bool { return s.path.NS == change.MovedTo }); i >= 0 && !wasAbsent {
		t[i].Err = nil
	}
	return t
}

func compare(key dsv.Key, before, after verdict) dsv.KeyEffect {
	e := dsv.KeyEffect{Key: key, Before: before.layer(), After: after.layer(), Unknown: before.denial != nil || after.denial != nil}
	if after.fault != nil {
		e.Fault = after.fault.Name + " " + after.fault.Detail
	}
	return e
}

// Plan returns what a request would change about the environment ns. The caller needs rights on all keys of its old and
// new layers.
func Plan(ctx context.Context, src Source, ns dsv.Namespace, r dsv.InheritsRequest) (dsv.InheritsResult, error) {
	now, err := stackOf(ctx, src, ns, nil, time.Time{})
	if err != nil {
		return dsv.InheritsResult{}, err
	}
	before := search{src: src, stack: now}
	if err := before.run(ctx); err != nil {
		return dsv.InheritsResult{}, err
	}
	after := search{src: src, stack: stack{layers: distinct(r.Inherits, ns), recorded: true}}
	if err := after.run(ctx); err != nil {
		return dsv.InheritsResult{}, err
	}
	out := Result(ns, r)
	for _, key := range slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(before.keys, after.keys)), byKey)) {
		old := before.trails[key].decide(before.layers, false)
		e := compare(key, old, after.trails[key].decide(after.layers, false))
		if e.Before != e.After || (e.Fault != "") != (old.fault != nil) {
			out.Keys = append(out.Keys, e)
		}
	}
	out.Unused, err = unusedAmong(ctx, src, r.Inherits)
	return out, err
}

// CheckInUse refuses a list that would make the reads of a namespace in use fail, because a layer may be misspelt. A new
// namespace can get its list before the layers get their secrets.
func CheckInUse(ctx context.Context, src Source, ns dsv.Namespace, inherits []dsv.Namespace) error {
	unused, err := unusedAmong(ctx, src, inherits)
	if err != nil || len(unused) == 0 {
		return err
	}
	if isNew, err := isUnused(ctx, src, ns); isNew || err != nil && dsv.KindOf(err) != dsv.KindDenied {
		return err
	}
	return UnusedLowerLayer(unused[0])
}

func unusedAmong(ctx context.Context, src Source, layers []dsv.Namespace) (unused []dsv.Namespace, _ error) {
	for _, layer := range layers {
		isNew, err := isUnused(ctx, src, layer)
		if err != nil && dsv.KindOf(err) != dsv.KindDenied {
			return nil, err
		}
		if isNew {
			unused = append(unused, layer)
		}
	}
	return unused, nil
}

// Result returns the result of a request that was carried out.
func Result(ns dsv.Namespace, r dsv.InheritsRequest) dsv.InheritsResult {
	return dsv.InheritsResult{Namespace: ns, Recorded: !r.Remove, Inherits: append([]dsv.Namespace{}, r.Inherits...), Keys: []dsv.KeyEffect{}}
}

// CheckRequest returns a KindInvalid error unless a request is well-formed.
func CheckRequest(ns dsv.Namespace, r dsv.InheritsRequest) error {
	if r.Remove && len(r.Inherits) > 0 {
		return dsv.Invalid("inherits", "must be empty if the record is removed")
	}
	return dsv.CheckInherits(ns, r.Inherits)
}

// CheckProtected refuses a protected environment with a layer that is not, since a single node could change its values.
func CheckProtected(protected dsv.Protected, ns dsv.Namespace, inherits []dsv.Namespace) error {
	isOpen := func(layer dsv.Namespace) bool { return !protected.Covers(layer.String()) }
	if i := slices.IndexFunc(inherits, isOpen); i >= 0 && !isOpen(ns) {
		return dsv.E(dsv.KindDenied, dsv.CodeUnprotected, "the environment "+ns.String()+" is protected, and its layer "+
			inherits[i].String()+" is not: protect that too, or take it out with dsvctl ns inherit")
	}
	return nil
}
