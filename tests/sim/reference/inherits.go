package reference

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// This file follows "Layers" in docs/design/protocol-lifecycle.md.

func (m *Machine) inheritsFit(p *metapb.Prepare, op *metapb.Op) bool {
	list := options(op).Metadata.GetInherits()
	if list == nil {
		return true
	}
	seen := map[string]bool{p.Namespace: true}
	for _, layer := range list.Layers {
		if _, err := dsv.ParseNamespace(layer); err != nil || seen[layer] {
			return false
		}
		seen[layer] = true
	}
	return m.config.Level >= 9 && is(op, setLimits) && len(list.Layers) <= 8 && (!list.Removed || len(list.Layers) == 0)
}

// setInherits adds the list of a committed SET_LIMITS to the row of its namespace.
func (m *Machine) setInherits(p *metapb.Prepare) {
	to := p.Ops[0].Options.Metadata.Inherits
	changes := m.limits[p.Namespace].GetInheritance().GetChanges()
	if to == nil || len(changes) == 0 && to.Removed {
		return
	}
	at := m.head.TUs
	if len(changes) > 0 {
		last := changes[len(changes)-1]
		if last.To.Removed == to.Removed && slices.Equal(last.To.Layers, to.Layers) {
			return
		}
		at = max(at, last.Made.AtUs+1)
	}
	row := cmp.Or(m.limits[p.Namespace], new(metapb.Limits))
	row.Inheritance = cmp.Or(row.Inheritance, new(metapb.Inheritance))
	row.Inheritance.Changes = append(changes, &metapb.InheritsChange{To: to, Made: &metapb.Stamp{By: p.Caller, AtUs: at}})
	if len(row.Inheritance.Changes) > 32 {
		row.Inheritance.Changes = row.Inheritance.Changes[1:]
		row.Inheritance.Trimmed = true
	}
	m.limits[p.Namespace] = row
}
