// Package resolve looks up the secret() and enc() references of a template in a cluster. A template is a .env [File],
// or any other text with a [Scope]. The node gets the references alone, and never the text around them.
package resolve

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/dotenv"
)

// Options say where and when references are looked up.
type Options struct {
	Namespace   func() (dsv.Namespace, error) // for references that name none; it is called only if there is one
	Fallbacks   []dsv.Namespace               // for keys that the namespace lacks; later ones win
	At          time.Time                     // zero for now
	Consistency dsv.Consistency
	Update      bool // an enc() may give a secret a new version
}

// Scope says where and when the references of a template are looked up, and holds what was found.
type Scope struct {
	Options
	Name      string        // of the template
	Generated bool          // dsvctl generated the template from the names in its namespaces
	NS        dsv.Namespace // for references that name no namespace; zero if all name one

	InUse     Sources          // of the values that a watcher has passed on; see checkInUse
	Unchanged map[dsv.Key]bool // the keys whose enc() will not be written, and so overrides no layer

	keyLayers map[dsv.Key]dsv.Namespace // of the keys that come from a fallback
	known     map[string]dsv.Secret     // values that were read or are to be stored; see dotenv.Lookup

	absent    []string            // as in Answer
	previewed map[dsv.Key]*uint64 // the versions that [File.Preview] has seen
}

// NewScope returns the scope of a template with these references.
func NewScope(name string, refs []dotenv.Ref, o Options) (s Scope, err error) {
	s = Scope{Options: o, Name: name, known: map[string]dsv.Secret{}}
	if slices.ContainsFunc(refs, func(r dotenv.Ref) bool { return r.NS.IsZero() }) {
		s.NS, err = o.Namespace()
	}
	return s, err
}

// layers returns the namespaces of references that name none. Later ones win.
func (s *Scope) layers() []dsv.Namespace { return append(slices.Clip(s.Fallbacks), s.NS) }

// findLayers finds the last layer that has each key.
// Only a secret that does not exist falls through to an earlier layer: one that may not be read, for example, is a fault.
func (s *Scope) findLayers(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) error {
	if len(s.Fallbacks) == 0 {
		return nil
	}
	s.keyLayers = map[dsv.Key]dsv.Namespace{}
	stored := lists.Set(lists.FilterMap(refs, func(r dotenv.Ref) (dsv.Key, bool) { return r.Key, r.Kind != dotenv.Secret }))
	sought := lists.FilterMap(refs, func(r dotenv.Ref) (dsv.Key, bool) {
		getsValue := stored[r.Key] && !s.Unchanged[r.Key] // The last layer is about to have it.
		return r.Key, r.NS.IsZero() && r.Kind == dotenv.Secret && !getsValue
	})
	overrides := map[dsv.Key][]Override{}
	var refusal error // It is returned only at the end, so that absent is complete.
	for _, ns := range slices.Backward(s.layers()) {
		if len(sought) == 0 {
			break
		}
		states, err := s.statesIn(ctx, c, ns, sought)
		if err != nil {
			return err
		}
		var missing []dsv.Key
		for i, key := range sought {
			if states[i].State != dsv.RefFound {
				s.absent = append(s.absent, dotenv.Ref{Kind: dotenv.Secret, Key: key}.In(ns, s.At).ID())
			}
			if dsv.Code(states[i].State) == dsv.CodeNotFound {
				missing = append(missing, key)
				o := Override{dsv.Path{NS: ns, Key: key}, states[i].Gone, states[i].MovedTo}
				overrides[key] = slices.Compact(append(overrides[key], o))
			} else if ns != s.NS {
				if err := CheckFallThrough(note, overrides[key], ns); err != nil {
					refusal = err
				}
				delete(overrides, key)
				s.keyLayers[key] = ns
			}
		}
		if len(missing) == len(sought) && !s.Generated && len(stored) == 0 { // It may be misspelt.
			note("note: no secret of %s comes from %s", s.Name, ns)
		}
		sought = missing
	}
	return refusal
}

// statesIn returns the state of each key in a namespace. It reads no value.
func (s *Scope) statesIn(ctx context.Context, c *client.Client, ns dsv.Namespace, keys []dsv.Key) ([]dsv.Reference, error) {
	refs := make([]dotenv.Ref, len(keys))
	for i, key := range keys {
		refs[i] = dotenv.Ref{Kind: dotenv.Secret, Line: i + 1, Key: key}
	}
	q := dsv.EnvRequest{Text: dotenv.ReferencesOnly(refs), Answer: dsv.AnswerNothing, DryRun: true, At: s.At, Consistency: s.Consistency}
	got, err := c.Env(ctx, ns, q, nil)
	if err == nil && len(got.References) != len(keys) {
		return nil, ErrOtherFile
	}
	return got.References, err
}

// LayerOf returns the layer from which the last read has taken a key.
func (s *Scope) LayerOf(key dsv.Key) dsv.Namespace { return cmp.Or(s.keyLayers[key], s.NS) }

// withLayer returns r with the namespace of the fallback layer that its secret comes from, if it comes from one.
func (s *Scope) withLayer(r dotenv.Ref) dotenv.Ref {
	if r.NS.IsZero() && r.Kind == dotenv.Secret {
		r.NS = s.keyLayers[r.Key]
	}
	return r
}

// Lookup finds the value of a reference.
func (s *Scope) Lookup(r dotenv.Ref) (dsv.Secret, bool) {
	return dotenv.Lookup(s.NS, s.At, s.known)(s.withLayer(r))
}

// Namespaces lists the namespaces in which a change can affect refs.
func (s *Scope) Namespaces(refs []dotenv.Ref) []dsv.Namespace {
	namespaces := map[dsv.Namespace]bool{}
	for _, r := range refs {
		namespaces[r.NS] = true
	}
	for _, ns := range s.layers() {
		namespaces[ns] = namespaces[ns] || namespaces[dsv.Namespace{}]
	}
	maps.DeleteFunc(namespaces, func(ns dsv.Namespace, used bool) bool { return ns.IsZero() || !used })
	return slices.Collect(maps.Keys(namespaces))
}

// Secrets lists the secrets that refs may stand for, in any layer.
func (s *Scope) Secrets(refs []dotenv.Ref) (paths []dsv.Path) {
	for _, r := range refs {
		namespaces := []dsv.Namespace{r.NS}
		if r.NS.IsZero() {
			namespaces = s.layers()
		}
		for _, ns := range namespaces {
			paths = append(paths, dsv.Path{NS: ns, Key: r.Key})
		}
	}
	return paths
}

// Known returns the values that were read or are to be stored, by the ID of their references.
func (s *Scope) Known() iter.Seq2[string, dsv.Secret] { return maps.All(s.known) }

// AddPlanned makes Lookup find the values that a plan is about to store.
func (s *Scope) AddPlanned(plan dotenv.Plan) {
	for _, st := range plan.Stores {
		s.known[dotenv.Ref{NS: s.NS, Key: st.Key}.ID()] = st.Value
	}
}

// Wipe wipes and forgets the values that were read.
func (s *Scope) Wipe() {
	for _, value := range s.known {
		value.Wipe()
	}
	clear(s.known)
}

// lacksField reports whether the secret of r was read, and does not have the field of r.
func (s *Scope) lacksField(r dotenv.Ref) bool {
	r = r.In(s.NS, s.At)
	_, read := s.known[r.ID()]
	_, found := s.known[r.ValueID()]
	return read && !found
}

// Refuse returns the error for the faults of the template.
func (s *Scope) Refuse(faults []dsv.Fault) error {
	for i := range faults {
		if s.Generated {
			faults[i].Line = 0 // The user has never seen the generated template.
		}
	}
	return dotenv.Refusal(s.Name, faults)
}
