package resolve

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// layers returns the namespaces of references that name none. Later ones win.
func (s *Scope) layers() []dsv.Namespace { return append(slices.Clip(s.Fallbacks), s.NS) }

// Location says where the search for a key has ended.
type Location struct {
	Layer     dsv.Namespace // the last layer that has the key, or zero
	State     dsv.Reference // of the key in that layer
	Overrides []Override    // the later layers, the last one first
}

// Locate finds the last layer that has each key, and reads no value. Only a secret that does not exist falls through
// to an earlier layer: one that has expired or may not be read, for example, ends the search.
func (s *Scope) Locate(ctx context.Context, c *client.Client, keys []dsv.Key) (map[dsv.Key]Location, error) {
	found := map[dsv.Key]Location{}
	sought := lists.FilterMap(keys, func(key dsv.Key) (dsv.Key, bool) {
		_, isRepeated := found[key]
		found[key] = Location{}
		return key, !isRepeated
	})
	for _, ns := range slices.Backward(s.layers()) {
		if len(sought) == 0 {
			break
		}
		states, err := s.statesIn(ctx, c, ns, sought)
		if err != nil {
			return found, err
		}
		arrivals, err := s.arrivalsIn(ctx, c, ns, sought)
		if err != nil {
			return found, err
		}
		var missing []dsv.Key
		for i, key := range sought {
			at := found[key]
			arrival, hasArrived := arrivals[key]
			switch {
			case dsv.Code(states[i].State) == dsv.CodeNotFound:
				missing = append(missing, key)
				at.Overrides = append(at.Overrides, Override{Path: dsv.Path{NS: ns, Key: key}, Gone: states[i].Gone, MovedTo: states[i].MovedTo})
			case hasArrived && !slices.ContainsFunc(at.Overrides, func(o Override) bool { return o.isMovedTo(ns) }):
				missing = append(missing, key)
				at.Overrides = append(at.Overrides, arrival)
			default:
				at.Layer = ns
				at.State = states[i]
			}
			found[key] = at
		}
		sought = missing
	}
	return found, nil
}

// findLayers decides from which layer each reference without a namespace is read.
func (s *Scope) findLayers(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) error {
	if len(s.Fallbacks) == 0 && !s.isPinned() {
		return nil
	}
	s.keyLayers = map[dsv.Key]dsv.Namespace{}
	stored := lists.Set(lists.FilterMap(refs, func(r dotenv.Ref) (dsv.Key, bool) { return r.Key, r.Kind != dotenv.Secret }))
	sought := lists.FilterMap(refs, func(r dotenv.Ref) (dsv.Key, bool) {
		getsValue := stored[r.Key] && !s.Unchanged[r.Key] // The last layer is about to have it.
		return r.Key, r.NS.IsZero() && r.Kind == dotenv.Secret && !getsValue
	})
	found, err := s.Locate(ctx, c, sought)
	var refusal error // It is returned only at the end, so that absent is complete.
	gives := map[dsv.Namespace]bool{}
	for _, key := range sought {
		at := found[key]
		delete(found, key)
		s.addAbsent(key, at)
		gives[at.Layer] = true
		if !at.Layer.IsZero() && at.Layer != s.NS {
			refusal = cmp.Or(refusal, CheckFallThrough(note, at.Overrides, at.Layer, s.At))
			s.keyLayers[key] = at.Layer
		}
		if at.Layer.IsZero() && !s.At.IsZero() {
			refusal = cmp.Or(refusal, CheckNoneLost(at.Overrides...), checkNoneArrived(at.Overrides))
		}
	}
	s.warnOfUnchecked(note, gives)
	if err == nil && len(sought) > 0 && len(stored) == 0 && len(s.Fallbacks) > 0 {
		s.checkIdleLayers(ctx, c, note, gives)
	}
	return cmp.Or(err, refusal)
}

// addAbsent records the layers in which a key gives no value.
func (s *Scope) addAbsent(key dsv.Key, at Location) {
	layers := lists.Map(at.Overrides, func(o Override) dsv.Namespace { return o.Path.NS })
	if !at.Layer.IsZero() && at.State.State != dsv.RefFound {
		layers = append(layers, at.Layer)
	}
	for _, ns := range layers {
		s.absent = append(s.absent, dotenv.Ref{Kind: dotenv.Secret, Key: key}.In(ns, s.At).ID())
	}
}

// checkIdleLayers names the layers that give no value and may be misspelt, and sets Unused.
func (s *Scope) checkIdleLayers(ctx context.Context, c *client.Client, note output.NoteFunc, gives map[dsv.Namespace]bool) {
	s.Unused = nil
	for _, ns := range s.layers() {
		if gives[ns] {
			continue
		}
		isUnused, isKnown := IsUnused(ctx, c, ns, s.Consistency)
		switch {
		case !isKnown:
			note("note: no secret comes from %s. Without the list right there, dsvctl cannot check whether the name is misspelt", ns)
		case isUnused && s.Generated:
			note(UnusedWarning, ns)
		case isUnused:
			note("WARNING: no secret of %s comes from %s, which has never had one: check the namespace", s.Name, ns)
		}
		if isUnused {
			s.Unused = append(s.Unused, ns)
		}
	}
}

// UnusedWarning is the format of the warning for a layer of which [IsUnused] is true.
const UnusedWarning = "WARNING: there is no secret in %s, and there never was: check the namespace"

// IsUnused reports whether a namespace has never had a secret, not even one that was purged or moved away. That is not
// known if the caller may not list all of it, or if the cluster does not answer.
func IsUnused(ctx context.Context, c *client.Client, ns dsv.Namespace, consistency dsv.Consistency) (isUnused, isKnown bool) {
	me, err := c.WhoAmI(ctx) // A list that is refused would stand in the audit log after every run.
	if err != nil || auth.CallerWith(me.Rules).AllowNamespace(auth.List, ns) != nil {
		return false, false
	}
	page, err := c.List(ctx, ns, &dsv.ListOptions{Limit: 1, Deleted: true, SyncMarks: true, Consistency: consistency})
	return err == nil && len(page.Names) == 0 && page.Next == "", err == nil
}

// statesIn returns the state of each key in a namespace. It reads no value.
func (s *Scope) statesIn(ctx context.Context, c *client.Client, ns dsv.Namespace, keys []dsv.Key) (states []dsv.Reference, _ error) {
	for part := range slices.Chunk(keys, dotenv.MaxSecret) {
		refs := make([]dotenv.Ref, len(part))
		for i, key := range part {
			refs[i] = dotenv.Ref{Kind: dotenv.Secret, Line: i + 1, Key: key}
		}
		q := dsv.EnvRequest{Text: dotenv.ReferencesOnly(refs), Answer: dsv.AnswerNothing, DryRun: true, At: s.At, Consistency: s.Consistency}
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

// withLayer returns r as it is read: with the namespace of the fallback layer that its secret comes from, if it comes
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
