package resolve

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Answer is everything that a cluster has returned for the references of a template. Fallback files hold its JSON form.
type Answer struct {
	Names   []string          `json:"names,omitempty"`  // of a template that dsvctl has generated; otherwise nil
	Homes   map[string]string `json:"homes,omitempty"`  // the namespace of each key that comes from an earlier layer
	Values  map[string][]byte `json:"values"`           // by the ID of their references
	Expires time.Time         `json:"expires,omitzero"` // when the first of the values expires

	// Marks has the labels that mark values as no secret, by NS:KEY. It is nil if nobody has asked for them.
	Marks map[string]match.NotSecretMark `json:"marks,omitempty"`

	absent []string // the IDs of secrets that the cluster does not have, or does not give
}

// FetchAnswer reads the values of refs, as [Scope.Fetch] does. The answer shares them with s, so [Scope.Wipe] wipes both.
// After an error, the answer has what the cluster had returned until then, which is enough for [Answer.Withdraws].
func (s *Scope) FetchAnswer(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) (Answer, error) {
	s.absent = nil
	got, err := s.Fetch(ctx, c, note, refs, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues})
	for i, answer := range got.References {
		if answer.State == dsv.RefDefault {
			s.absent = append(s.absent, s.withLayer(refs[i]).In(s.NS, s.At).ID())
		}
	}
	if err == nil && len(s.InUse) > 0 {
		err = s.checkInUse(ctx, c, refs)
	}
	if err == nil {
		err = s.CheckWrapped(ctx, c, refs, got)
	}
	a := Answer{Homes: map[string]string{}, Values: map[string][]byte{}, absent: s.absent}
	if s.Generated {
		for _, r := range refs {
			if s.overlayAt(r.Line) == nil {
				a.Names = append(a.Names, r.Key.String())
			}
		}
	}
	if err != nil {
		s.Wipe()
		return a, s.withAdvice(err)
	}
	if s.WithMarks {
		s.marks = s.findMarks(ctx, c, note, refs, got.References)
		a.Marks = s.marks
	}
	for key, ns := range s.keyLayers {
		a.Homes[key.String()] = ns.String()
	}
	for id, value := range s.known {
		a.Values[id] = value.Reveal()
	}
	for i, answer := range got.References {
		r := s.withLayer(refs[i]).In(s.NS, s.At)
		outlivesExpiry := r.Version != 0 || !r.At.IsZero() // The cluster serves these after an expiry too.
		if answer.Expires.IsZero() || outlivesExpiry {
			continue
		}
		if a.Expires.IsZero() || answer.Expires.Before(a.Expires) {
			a.Expires = answer.Expires.Time
		}
	}
	return a, nil
}

// ExpiredAdvice ends the fault for a secret that has expired, in a read of a whole namespace.
const ExpiredAdvice = ": store a new value, or delete it. For run, export and copy, --except leaves it out"

// withAdvice adds ExpiredAdvice to the faults of a generated template, which has no line that the user could remove.
func (s *Scope) withAdvice(err error) error {
	faults := dsv.AsError(err).Faults
	for i, f := range faults {
		if s.Generated && f.Code == dsv.CodeExpired && f.Line == 0 {
			faults[i].Detail += ExpiredAdvice
		}
	}
	return err
}

// Restore copies the values of an earlier answer into s, where Lookup finds them.
func (s *Scope) Restore(a Answer) error {
	s.Wipe()
	s.marks = a.Marks
	s.keyLayers = map[dsv.Key]dsv.Namespace{}
	for key, ns := range a.Homes {
		home, err := dsv.ParsePath(ns, key)
		if err != nil {
			return err
		}
		s.keyLayers[home.Key] = home.NS
	}
	for id, value := range a.Values {
		s.known[id] = dsv.SecretOf(bytes.Clone(value))
	}
	return nil
}

// Withdraws reports whether a says that a secret of an earlier answer is gone.
func (a Answer) Withdraws(earlier Answer) bool {
	isUnlisted := func(name string) bool { return a.Names != nil && !slices.Contains(a.Names, name) }
	wasRead := func(id string) bool {
		_, found := earlier.Values[id]
		return found
	}
	return slices.ContainsFunc(earlier.Names, isUnlisted) || slices.ContainsFunc(a.absent, wasRead)
}

// Wipe overwrites the values.
func (a Answer) Wipe() {
	for _, value := range a.Values {
		clear(value)
	}
}
