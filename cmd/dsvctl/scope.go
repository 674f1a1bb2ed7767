package main

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
)

// scope says where and when the references of a template are looked up, and holds what was found.
type scope struct {
	name string        // of the template
	made bool          // dsvctl generated the template from the names in its namespaces
	ns   dsv.Namespace // for references that name no namespace; zero if all name one
	at   time.Time     // zero for now

	fallbacks []dsv.Namespace           // for keys that ns lacks; later ones win
	homes     map[dsv.Key]dsv.Namespace // of the keys that come from a fallback
	known     map[string]dsv.Secret     // values that were read or are to be stored; see dotenv.Lookup
}

// newScope returns the scope that the flags give to a template.
func (a *app) newScope(name string, refs []dotenv.Ref) (s scope, err error) {
	s = scope{name: name, fallbacks: a.fallbacks, at: a.at.Time, known: map[string]dsv.Secret{}}
	if slices.ContainsFunc(refs, func(r dotenv.Ref) bool { return r.NS.IsZero() }) {
		s.ns, err = a.namespace()
	}
	return s, err
}

// takesLayers lets a command take several namespaces, separated by commas. The last is the command's own, and the
// others are fallbacks. A repeated -n is no list: it overrides the one before, such as that of an alias.
func (a *app) takesLayers(cmd *cobra.Command) {
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if !strings.Contains(a.set.Namespace, ",") {
			return nil
		}
		names := lists.Map(strings.Split(a.set.Namespace, ","), strings.TrimSpace)
		if slices.Contains(names, "") {
			return usage("a namespace of the list is empty: is a variable not set? Leave it out if nothing is meant")
		}
		a.set.Namespace = names[len(names)-1]
		for _, name := range names[:len(names)-1] {
			ns, err := dsv.ParseNamespace(name)
			if err != nil {
				return err
			}
			a.fallbacks = append(a.fallbacks, ns)
		}
		return nil
	}
}

// layers returns the namespaces of references that name none. Later ones win.
func (s *scope) layers() []dsv.Namespace { return append(slices.Clip(s.fallbacks), s.ns) }

// findHomes finds the last layer that has each key. Only a secret that does not exist gives way to an earlier
// layer: one that may not be read, for example, stays a fault.
func (a *app) findHomes(ctx context.Context, c *client.Client, s *scope, refs []dotenv.Ref) error {
	if len(s.fallbacks) == 0 {
		return nil
	}
	s.homes = map[dsv.Key]dsv.Namespace{}
	sought := lists.Pick(refs, func(r dotenv.Ref) (dotenv.Ref, bool) {
		return dotenv.Ref{Kind: dotenv.Secret, Line: r.Line, Key: r.Key}, r.NS.IsZero() && r.Kind == dotenv.Secret
	})
	for _, ns := range slices.Backward(s.layers()) {
		if len(sought) == 0 {
			break
		}
		q := dsv.EnvRequest{Text: dotenv.Names(sought), Answer: dsv.AnswerNothing, DryRun: true, At: s.at, Consistency: a.how}
		got, err := c.Env(ctx, ns, q, nil)
		if err != nil || len(got.References) != len(sought) {
			return cmp.Or(err, error(errOtherFile))
		}
		var missing []dotenv.Ref
		for i, r := range sought {
			if dsv.Code(got.References[i].State) == dsv.CodeNotFound {
				missing = append(missing, r)
			} else if ns != s.ns {
				s.homes[r.Key] = ns
			}
		}
		if len(missing) == len(sought) && !s.made { // It may be misspelt.
			a.note("note: no secret of %s comes from %s", s.name, ns)
		}
		sought = missing
	}
	return nil
}

// placed returns r with the fallback that its secret comes from, if it comes from one.
func (s *scope) placed(r dotenv.Ref) dotenv.Ref {
	if r.NS.IsZero() && r.Kind == dotenv.Secret {
		r.NS = s.homes[r.Key]
	}
	return r
}

// lookup finds the value of a reference.
func (s *scope) lookup(r dotenv.Ref) (dsv.Secret, bool) {
	return dotenv.Lookup(s.ns, s.at, s.known)(s.placed(r))
}

// namespaces lists where a change can matter to refs.
func (s *scope) namespaces(refs []dotenv.Ref) []dsv.Namespace {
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

// forget wipes what was read.
func (s *scope) forget() {
	for _, value := range s.known {
		value.Wipe()
	}
	clear(s.known)
}

// lacksField reports whether the secret of r was read, and does not have the field of r.
func (s *scope) lacksField(r dotenv.Ref) bool {
	r = r.In(s.ns, s.at)
	_, read := s.known[r.ID()]
	_, found := s.known[r.ValueID()]
	return read && !found
}

// refuse returns the error for the faults of the template.
func (s *scope) refuse(faults []dsv.Fault) error {
	for i := range faults {
		if s.made {
			faults[i].Line = 0 // Nobody has seen that file.
		}
	}
	return dotenv.Refusal(s.name, faults)
}
