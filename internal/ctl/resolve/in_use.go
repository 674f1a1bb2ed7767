package resolve

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Sources maps each reference of a template to the secret that gave its value.
// The key of a reference without a namespace has the zero Namespace.
type Sources map[dsv.Path]dsv.Path

// Sources returns the sources of the values that were read for refs. It must be called before [Scope.Wipe].
func (s *Scope) Sources(refs []dotenv.Ref) Sources {
	sources := Sources{}
	for _, r := range refs {
		read := s.withLayer(r).In(s.NS, s.At)
		if _, found := s.known[read.ID()]; found {
			sources[dsv.Path{NS: r.NS, Key: r.Key}] = dsv.Path{NS: read.NS, Key: r.Key}
		}
	}
	return sources
}

// checkInUse refuses a read that lacks a secret of InUse because that secret was moved, purged or destroyed.
// Nobody notices when a watcher goes on without a variable, so only a delete, or a move into another layer, may cause that.
// In a generated template, a secret of the first layer has nothing to fall through to, so a purge or a destroy
// removes it as a delete does.
func (s *Scope) checkInUse(ctx context.Context, c *client.Client, refs []dotenv.Ref) error {
	var faults []dsv.Fault
	for ns, keys := range s.lost(refs) {
		states, err := s.StatesIn(ctx, c, ns, keys)
		if err != nil {
			return err
		}
		for i, state := range states {
			path := dsv.Path{NS: ns, Key: keys[i]}
			if state.Gone == dsv.GoneMoved && state.MovedTo == (dsv.Path{NS: s.LayerOf(path.Key), Key: path.Key}).String() {
				continue
			}
			if fault, found := s.faultOfLost(path, state); found {
				faults = append(faults, fault)
			}
		}
	}
	if len(faults) > 0 {
		slices.SortFunc(faults, func(a, b dsv.Fault) int { return strings.Compare(a.Name, b.Name) })
		return s.Refuse(faults)
	}
	return nil
}

// lost returns the secrets of InUse that give no value any more, although no later layer overrides them.
func (s *Scope) lost(refs []dotenv.Ref) map[dsv.Namespace][]dsv.Key {
	now := s.Sources(refs)
	layers := s.Layers()
	lost := map[dsv.Namespace][]dsv.Key{}
	for reference, before := range s.InUse {
		source, found := now[reference]
		if reference.NS.IsZero() && !slices.Contains(layers, before.NS) { // The environment no longer inherits from there.
			continue
		}
		if !found || slices.Index(layers, source.NS) < slices.Index(layers, before.NS) {
			lost[before.NS] = append(lost[before.NS], before.Key)
		}
	}
	return lost
}

func (s *Scope) faultOfLost(path dsv.Path, state dsv.Reference) (dsv.Fault, bool) {
	overridesNothing := s.Generated && path.NS == s.Layers()[0]
	switch {
	case state.State == dsv.RefFound && slices.Contains(s.absent, path.String()):
		return dsv.Fault{Name: path.String(), Code: dsv.CodeVersionMismatch, Detail: "has changed while it was read, and is read again"}, true
	case state.Gone == "", overridesNothing && state.Gone != dsv.GoneMoved:
		return dsv.Fault{}, false
	}
	detail := state.Gone.Phrase(state.MovedTo) + ". No further changes are applied until it has a value again, or until you restart dsvctl"
	return dsv.Fault{Name: path.String(), Code: dsv.CodeDestroyed, Detail: detail}, true
}
