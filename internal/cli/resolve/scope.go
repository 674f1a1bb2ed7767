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
	Name string        // of the template
	Made bool          // dsvctl generated the template from the names in its namespaces
	NS   dsv.Namespace // for references that name no namespace; zero if all name one

	homes map[dsv.Key]dsv.Namespace // of the keys that come from a fallback
	known map[string]dsv.Secret     // values that were read or are to be stored; see dotenv.Lookup

	absent []string // as in Answer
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

// findHomes finds the last layer that has each key. Only a secret that does not exist gives way to an earlier
// layer: one that may not be read, for example, stays a fault.
func (s *Scope) findHomes(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) error {
	if len(s.Fallbacks) == 0 {
		return nil
	}
	s.homes = map[dsv.Key]dsv.Namespace{}
	sought := lists.Pick(refs, func(r dotenv.Ref) (dotenv.Ref, bool) {
		return dotenv.Ref{Kind: dotenv.Secret, Line: r.Line, Key: r.Key}, r.NS.IsZero() && r.Kind == dotenv.Secret
	})
	overrides := map[dsv.Key][]Override{}
	var refusal error // It waits for the end, so that absent is complete.
	for _, ns := range slices.Backward(s.layers()) {
		if len(sought) == 0 {
			break
		}
		q := dsv.EnvRequest{Text: dotenv.Names(sought), Answer: dsv.AnswerNothing, DryRun: true, At: s.At, Consistency: s.Consistency}
		got, err := c.Env(ctx, ns, q, nil)
		if err != nil || len(got.References) != len(sought) {
			return cmp.Or(err, error(ErrOtherFile))
		}
		var missing []dotenv.Ref
		for i, r := range sought {
			if got.References[i].State != dsv.RefFound {
				s.absent = append(s.absent, r.In(ns, s.At).ID())
			}
			if dsv.Code(got.References[i].State) == dsv.CodeNotFound {
				missing = append(missing, r)
				o := Override{dsv.Path{NS: ns, Key: r.Key}, got.References[i].Gone, got.References[i].MovedTo}
				overrides[r.Key] = slices.Compact(append(overrides[r.Key], o))
			} else if ns != s.NS {
				if err := GiveWay(note, overrides[r.Key], ns); err != nil {
					refusal = err
				}
				delete(overrides, r.Key)
				s.homes[r.Key] = ns
			}
		}
		if len(missing) == len(sought) && !s.Made { // It may be misspelt.
			note("note: no secret of %s comes from %s", s.Name, ns)
		}
		sought = missing
	}
	return refusal
}

// placed returns r with the fallback that its secret comes from, if it comes from one.
func (s *Scope) placed(r dotenv.Ref) dotenv.Ref {
	if r.NS.IsZero() && r.Kind == dotenv.Secret {
		r.NS = s.homes[r.Key]
	}
	return r
}

// Lookup finds the value of a reference.
func (s *Scope) Lookup(r dotenv.Ref) (dsv.Secret, bool) {
	return dotenv.Lookup(s.NS, s.At, s.known)(s.placed(r))
}

// Namespaces lists where a change can matter to refs.
func (s *Scope) Namespaces(refs []dotenv.Ref) []dsv.Namespace {
	spaces := map[dsv.Namespace]bool{}
	for _, r := range refs {
		spaces[r.NS] = true
	}
	for _, ns := range s.layers() {
		spaces[ns] = spaces[ns] || spaces[dsv.Namespace{}]
	}
	maps.DeleteFunc(spaces, func(ns dsv.Namespace, used bool) bool { return ns.IsZero() || !used })
	return slices.Collect(maps.Keys(spaces))
}

// Secrets lists the secrets that refs may stand for, in any layer.
func (s *Scope) Secrets(refs []dotenv.Ref) (paths []dsv.Path) {
	for _, r := range refs {
		spaces := []dsv.Namespace{r.NS}
		if r.NS.IsZero() {
			spaces = s.layers()
		}
		for _, ns := range spaces {
			paths = append(paths, dsv.Path{NS: ns, Key: r.Key})
		}
	}
	return paths
}

// Known returns the values that were read or are to be stored, by the ID of their references.
func (s *Scope) Known() iter.Seq2[string, dsv.Secret] { return maps.All(s.known) }

// Expect has Lookup find the values that a plan is to store.
func (s *Scope) Expect(plan dotenv.Plan) {
	for _, st := range plan.Stores {
		s.known[dotenv.Ref{NS: s.NS, Key: st.Key}.ID()] = st.Value
	}
}

// Forget wipes what was read.
func (s *Scope) Forget() {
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
		if s.Made {
			faults[i].Line = 0 // Nobody has seen that file.
		}
	}
	return dotenv.Refusal(s.Name, faults)
}
