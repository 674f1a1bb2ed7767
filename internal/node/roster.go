package node

import (
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
)

// roster returns the members of the newest CONFIG record, or nil before one is known.
func (m *membership) roster() *custodian.Roster {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.active.Load() == nil {
		return nil
	}
	return &custodian.Roster{
		Members: lists.Map(m.all(), func(member config.Member) custodian.Member { return custodian.Member(member) }),
		Removed: m.conf.Removed,
	}
}

// roster returns the list of members that custodians get, or nil. A sealed node returns the list that it saved when it
// last ran.
func (n *Node) roster() *custodian.Roster {
	roster := n.members.roster()
	if roster == nil && !n.dir.memory {
		roster, _ = custodian.ReadRoster(n.dir.rosterFile())
	}
	return roster
}

// saveRoster writes the list of members to disk, so that custodians can get it after a power cut. It logs a lasting
// failure once.
func (w *fileWatcher) saveRoster() {
	roster := w.members.roster()
	if roster == nil || w.dir.memory {
		return
	}
	err := roster.Save(w.dir.rosterFile(), w.dir.checkSameDisk)
	if w.rosterSaved.set(err) {
		w.logger.Warn("the list of members for dsvctl unseal is not saved; this is tried again", "err", err)
	}
}
