// Package resolve looks up the secret() and enc() references of a template in a cluster. A template is a .env [File],
// or any other text with a [Scope]. The node gets the references alone, and never the text around them.
package resolve

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Options say where and when references are looked up.
type Options struct {
	Namespace   func() (dsv.Namespace, error) // for references that name none; it is called only if there is one
	Check       func(dsv.Namespace) error     // if set, it may refuse a namespace that a reference names
	Fallbacks   []dsv.Namespace               // its lower layers, of which later ones win; nil for those that it has recorded
	At          time.Time                     // zero for now
	Consistency dsv.Consistency
	Update      bool // an enc() may give a secret a new version

	// Pinned says that a program is to get what it got at the time At. So a secret that was moved to its name since then
	// does not count, and one that dsvctl rotate renews has its current value.
	Pinned bool
}

// Scope says where and when the references of a template are looked up, and holds what was found.
type Scope struct {
	Options
	Name      string        // of the template
	Generated bool          // dsvctl generated the template from the names in its namespaces
	NS        dsv.Namespace // for references that name no namespace; zero if all name one

	InUse     Sources          // of the values that a watcher has passed on; see checkInUse
	Unchanged map[dsv.Key]bool // the keys whose enc() will not be written, and so overrides no layer

	WithMarks bool // also find out which values are marked as no secret; see [Scope.Mark]

	overlays  []overlay                      // see [File.Combine]
	rotated   map[relativeVersion]uint64     // see findRotated
	layers    []dsv.Namespace                // see [Scope.Layers]
	located   map[dsv.Key]Location           // see findLayers
	keyLayers map[dsv.Key]dsv.Namespace      // of the keys that come from a lower layer
	known     map[string]dsv.Secret          // values that were read or are to be stored; see dotenv.Lookup
	marks     map[string]match.NotSecretMark // as in Answer

	absent    []string            // as in Answer
	previewed map[dsv.Key]*uint64 // the versions that [File.Preview] has seen
}

// NewScope returns the scope of a template with these references.
func NewScope(name string, refs []dotenv.Ref, o Options) (s Scope, err error) {
	s = Scope{Options: o, Name: name, known: map[string]dsv.Secret{}}
	for _, r := range refs {
		if o.Check == nil || r.NS.IsZero() {
			continue
		}
		if err := o.Check(r.NS); err != nil {
			return s, err
		}
	}
	if slices.ContainsFunc(refs, func(r dotenv.Ref) bool { return r.NS.IsZero() }) {
		s.NS, err = o.Namespace()
	}
	return s, err
}

// Lookup finds the value of a reference.
func (s *Scope) Lookup(r dotenv.Ref) (dsv.Secret, bool) {
	return dotenv.Lookup(s.NS, s.At, s.known)(s.withLayer(r))
}

// Watched says where a change can affect some references.
type Watched struct {
	Environment dsv.Namespace   // zero if all references name their namespace
	Inherits    []dsv.Namespace // as in dsv.EnvironmentOptions
	Named       []dsv.Namespace
}

// Watched returns where a change can affect refs.
func (s *Scope) Watched(refs []dotenv.Ref) (w Watched) {
	for _, r := range refs {
		if r.NS.IsZero() {
			w.Environment = s.NS
			w.Inherits = s.Fallbacks
		} else if !slices.Contains(w.Named, r.NS) {
			w.Named = append(w.Named, r.NS)
		}
	}
	return w
}

// Secrets lists the secrets that refs may stand for, in any layer.
func (s *Scope) Secrets(refs []dotenv.Ref) (paths []dsv.Path) {
	for _, r := range refs {
		namespaces := []dsv.Namespace{r.NS}
		if r.NS.IsZero() {
			namespaces = s.Layers()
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

// Refuse returns the error for the faults of the template. If it has none, but a file that overrides it does, the error
// is that of the first such file.
func (s *Scope) Refuse(faults []dsv.Fault) error {
	if len(faults) > 0 && len(s.overlays) > 0 {
		first := slices.MinFunc(faults, func(a, b dsv.Fault) int { return a.Line - b.Line })
		o := s.overlayAt(first.Line)
		faults = slices.DeleteFunc(slices.Clone(faults), func(f dsv.Fault) bool { return s.overlayAt(f.Line) != o })
		if o != nil {
			for i := range faults {
				faults[i].Line -= o.offset
			}
			return dotenv.Refusal(o.name, faults)
		}
	}
	for i := range faults {
		if s.Generated {
			faults[i].Line = 0 // The user has never seen the generated template.
		}
	}
	return dotenv.Refusal(s.Name, faults)
}
