package resolve

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// Layers returns the namespaces of references that name none, as the last read has found them. Later ones win.
func (s *Scope) Layers() []dsv.Namespace {
	if s.layers != nil {
		return s.layers
	}
	return append(slices.Clip(s.Fallbacks), s.NS)
}

func (s *Scope) isPinned() bool { return s.Pinned && !s.At.IsZero() }

// findLayers asks from which layer each reference without a namespace is read.
func (s *Scope) findLayers(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) (err error) {
	stored := lists.Set(lists.FilterMap(refs, func(r dotenv.Ref) (dsv.Key, bool) { return r.Key, r.Kind != dotenv.Secret }))
	sought := slices.DeleteFunc(slices.Clone(refs), func(r dotenv.Ref) bool {
		getsValue := stored[r.Key] && !s.Unchanged[r.Key] // The last layer is about to have it.
		return !r.NS.IsZero() || r.Kind != dotenv.Secret || getsValue
	})
	s.keyLayers = map[dsv.Key]dsv.Namespace{}
	s.located = nil
	if len(sought) == 0 {
		return nil
	}
	stack, err := s.LayersOf(ctx, c, s.NS)
	if err != nil {
		return err
	}
	if s.layers = stack; len(stack) == 1 && !s.isPinned() {
		return nil
	}
	keys := lists.Map(sought, func(r dotenv.Ref) dsv.Key { return r.Key })
	found, err := s.Locate(ctx, c, note, s.NS, keys)
	if layers.IsLastUnused(err) && len(stored) > 0 { // This is the first write to the last layer.
		below := s.Options
		below.Fallbacks = stack[:len(stack)-2]
		found, err = below.Locate(ctx, c, note, stack[len(stack)-2], keys)
		found.Layers = stack
	}
	if err != nil {
		return err
	}
	s.layers = found.Layers
	s.located = found.Keys
	for _, key := range keys {
		at := found.Keys[key]
		s.addAbsent(key, at)
		if !at.Layer.IsZero() && at.Layer != s.NS {
			s.keyLayers[key] = at.Layer
		}
	}
	return nil
}

// checkLocated refuses the references that no layer may give, unless the read of their secrets will say why.
func (s *Scope) checkLocated(refs []dotenv.Ref) error {
	faults := lists.FilterMap(refs, func(r dotenv.Ref) (dsv.Fault, bool) {
		at := s.located[r.Key]
		at.Fault.Line = r.Line
		isRefused := at.IsLost()
		if !s.At.IsZero() { // The time does not count for a rotated secret, or for one with a version.
			isRefused = at.Fault.Code != "" && followsTime(s.withLayer(r))
		}
		return at.Fault, isRefused && r.NS.IsZero() && r.Kind == dotenv.Secret
	})
	if len(faults) > 0 {
		return s.Refuse(faults)
	}
	return nil
}

// addAbsent records the layers in which a key gives no value.
func (s *Scope) addAbsent(key dsv.Key, at Location) {
	for _, ns := range slices.Backward(s.layers) {
		if ns == at.Layer && at.HasValue() {
			return
		}
		s.absent = append(s.absent, dotenv.Ref{Kind: dotenv.Secret, Key: key}.In(ns, s.At).ID())
		if ns == at.Layer {
			return
		}
	}
}

// isTorn reports whether a secret has changed between findLayers and its read, so that the values of several layers
// may not belong together. refs are as they are written.
func (s *Scope) isTorn(refs []dotenv.Ref, answers []dsv.Reference) bool {
	for i, answer := range answers {
		r := refs[i]
		at, isLocated := s.located[r.Key]
		isCurrent := r.NS.IsZero() && followsTime(r) && r.Back == 0 && s.At.IsZero()
		if isLocated && isCurrent && at.HasValue() && answer.State == dsv.RefFound && answer.Version != at.Secret.Version {
			return true
		}
	}
	return false
}

// lossOf says how the secret of a reference that takes its default was lost, or returns "" if it was deleted or has
// never existed.
func (s *Scope) lossOf(r dotenv.Ref, answer dsv.Reference) string {
	path := s.pathOf(r)
	if at, isLocated := s.located[r.Key]; isLocated && r.NS.IsZero() && at.Layer.IsZero() {
		path.NS = at.Missing.Layer
		answer.Gone = at.Missing.Gone
		answer.MovedTo = at.Missing.MovedTo
	}
	switch {
	case answer.Gone == "" || r.Back > 0 || r.Version > 0:
		return ""
	case !s.At.IsZero():
		return LostSince(path, answer.Gone, answer.MovedTo).Detail
	}
	return path.String() + " " + answer.Gone.Phrase(answer.MovedTo) + ". Give it a value. To use the default, delete it after that"
}

// LostSince returns the error for a read at an earlier time, of a name that had a value then and has lost it since.
func LostSince(path dsv.Path, gone dsv.Gone, movedTo string) *dsv.Error {
	return dsv.E(dsv.KindGone, dsv.CodeDestroyed,
		path.String()+" had a value at that time, but it "+gone.Phrase(movedTo)+" since: give a later time, or leave that key out")
}

// StatesIn returns the state of each key in one namespace, whatever that inherits. It reads no value.
func (o Options) StatesIn(ctx context.Context, c *client.Client, ns dsv.Namespace, keys []dsv.Key) (states []dsv.Reference, _ error) {
	for part := range slices.Chunk(keys, dotenv.MaxSecret) {
		refs := make([]dotenv.Ref, len(part))
		for i, key := range part {
			refs[i] = dotenv.Ref{Kind: dotenv.Secret, Line: i + 1, NS: ns, Key: key}
		}
		q := dsv.EnvRequest{Text: dotenv.ReferencesOnly(refs), Answer: dsv.AnswerNothing, DryRun: true, At: o.At, Consistency: o.Consistency}
		got, err := c.Env(ctx, ns, q, nil)
		if err != nil {
			return nil, err
		}
		if len(got.References) != len(part) {
			return nil, ErrOtherFile
		}
		states = append(states, got.References...)
	}
	return states, nil
}

// LayerOf returns the layer from which the last read has taken a key.
func (s *Scope) LayerOf(key dsv.Key) dsv.Namespace { return cmp.Or(s.keyLayers[key], s.NS) }

// withLayer returns r as it is read: with the namespace of the lower layer that its secret comes from, if it comes
// from one, and with the version that a rotation demands.
func (s *Scope) withLayer(r dotenv.Ref) dotenv.Ref {
	if r.NS.IsZero() && r.Kind == dotenv.Secret {
		r.NS = s.keyLayers[r.Key]
	}
	if version, isRotated := s.rotated[s.askedBy(r)]; isRotated && followsTime(r) {
		r.Version = version
		r.Back = 0
	}
	return r
}
