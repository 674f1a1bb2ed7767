package reference

import (
	"fmt"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// configureWithHistory is configure. From level 9 on, the control topic also keeps the documents before and after.
func (m *Machine) configureWithHistory(c *metapb.Config) bool {
	before := m.configRow.GetDocument()
	if !m.configure(c) {
		return false
	}
	if m.partition == commitlog.Control {
		m.remember(0, &metapb.AccessChange{Type: "config", Revision: m.config.Epoch, By: auth.Operator, Before: before, After: c.Document})
	}
	return true
}

// setWithHistory is set. From level 9 on, it also keeps the item before and after.
func (m *Machine) setWithHistory(s *metapb.Setting) bool {
	change := &metapb.AccessChange{Type: s.Type, Item: s.Id, By: s.Author, Before: m.rowOf(s)}
	if !m.set(s) {
		return false
	}
	if s.Author != auth.Operator {
		change.By = "token:" + s.Author
	}
	if len(s.Value) > 0 {
		change.Revision = s.Revision
	}
	change.After = m.rowOf(s)
	m.remember(m.head.Offset+1, change)
	return true
}

// rowOf returns the item that a setting is about, which is empty if there is none.
func (m *Machine) rowOf(s *metapb.Setting) []byte {
	switch s.Type {
	case "token":
		return marshal(m.tokens[s.Id])
	case "logout":
		return marshal(m.logouts[s.Id])
	}
	return marshal(m.items[s.Type+":"+s.Id])
}

func (m *Machine) remember(place int64, change *metapb.AccessChange) {
	if m.config.Level < 9 {
		return
	}
	change.Id = fmt.Sprintf("%016x%016x", m.config.Epoch, place)
	change.Offset = m.head.Offset
	change.AtUs = m.head.LastAppendUs
	m.changes = append(m.changes, change)
}
