package transfer

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// findEnvironments plans the records for a move of namespaces. The environments among them get their new names, and
// those that inherit from one of them go on doing so.
func (m *Move) findEnvironments(ctx context.Context) error {
	r := renaming{m.source(), m.To.NS.String()}
	environments, err := r.environments(ctx)
	if err != nil {
		return err
	}
	heirs, err := m.findHeirs(ctx, environments)
	if err != nil {
		return err
	}
	for _, e := range append(environments, heirs...) {
		want, err := r.apply(e)
		if err != nil {
			return err
		}
		isMoved := want.Namespace != e.Namespace
		if isMoved && slices.Contains(e.Inherits, want.Namespace) { // Its secrets go into one of its layers, so it stays.
			continue
		}
		got, err := m.Client.Inheritance(ctx, want.Namespace, nil)
		switch {
		case err != nil:
			return err
		case got.Recorded && slices.Equal(got.Inherits, want.Inherits):
		case got.Recorded && isMoved:
			m.warn("%s, and not from the layers of %s", describeRecord(got), e.Namespace)
		default:
			m.Records = append(m.Records, want)
		}
		if isMoved {
			m.vacated = append(m.vacated, e.Namespace)
		}
	}
	return m.Records.check(ctx, m.Client)
}

// findHeirs returns the environments outside of the source that inherit from a namespace in it.
func (m *Move) findHeirs(ctx context.Context, environments []dsv.Inheritance) (heirs []dsv.Inheritance, _ error) {
	layers := map[dsv.Namespace]bool{}
	for _, s := range m.Secrets {
		layers[s.From.NS] = true
	}
	for _, e := range environments {
		layers[e.Namespace] = true
	}
	possible, err := preflight.PossibleLayers(ctx, m.Client, slices.Collect(maps.Keys(layers)))
	if err != nil {
		return nil, err
	}
	usersOf, err := fanout.Map(ctx, fanout.Requests, possible, func(ctx context.Context, layer dsv.Namespace) (dsv.Environments, error) {
		return m.Client.Environments(ctx, dsv.EnvironmentsOptions{Layer: layer})
	})
	if err != nil {
		return nil, err
	}
	for i, layer := range possible {
		users := usersOf[i]
		if users.Hidden > 0 {
			return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, fmt.Sprintf("%s is a layer of %s that you may not list, which would lose its secrets: "+
				"nothing was moved", layer, output.Pluralize(users.Hidden, "environment")))
		}
		for _, e := range users.Environments {
			isKnown := slices.ContainsFunc(heirs, func(h dsv.Inheritance) bool { return h.Namespace == e.Namespace })
			if !isKnown && !m.source().Covers(e.Namespace) {
				heirs = append(heirs, e)
			}
		}
	}
	return heirs, nil
}

// vacateEnvironments removes the old records. Otherwise their readers would go on with the inherited values alone.
func (m *Move) vacateEnvironments(ctx context.Context) error {
	for _, ns := range m.vacated {
		if _, err := m.Client.SetInherits(ctx, ns, dsv.InheritsRequest{Remove: true}, nil); err != nil {
			return err
		}
	}
	return nil
}
