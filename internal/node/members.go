package node

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
)

// membership knows the members of the cluster and their addresses. The newest CONFIG record says who is a member.
// An address in the configuration file overrides the one in that record, since a machine may have moved.
type membership struct {
	self    dsv.NodeID
	initial []config.Member       // in the configuration with which the node started
	changed func([]config.Member) // is called with each new list, under mu

	active atomic.Pointer[[]config.Member] // nil before a CONFIG is known

	mu   sync.Mutex
	conf meta.Config
	file []config.Member // in the configuration file at the last reload
}

// all returns the members, which may include this node. Before a CONFIG is known they are the initial ones. The
// caller must not change the list.
func (m *membership) all() []config.Member {
	active := m.active.Load()
	if active == nil {
		return m.initial
	}
	return *active
}

// setFile applies the addresses of a configuration file that was reread.
func (m *membership) setFile(file []config.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.file = file
	if m.conf.Epoch > 0 {
		m.publishLocked()
	}
}

// setConfig adopts the members of a CONFIG record that the replica has applied.
func (m *membership) setConfig(conf meta.Config) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.conf = conf
	m.publishLocked()
}

func (m *membership) publishLocked() {
	var active []config.Member
	for _, id := range m.conf.Members {
		member := m.resolveLocked(id)
		if member.Peer != "" { // A member without an address left long ago, and the replica is reading an old CONFIG.
			active = append(active, member)
		}
	}
	m.active.Store(&active)
	m.changed(active)
}

// resolveLocked returns the addresses of a member from the first source that has it: the reloaded file, the initial
// configuration, or the CONFIG record.
func (m *membership) resolveLocked(id dsv.NodeID) config.Member {
	configured := slices.Concat(m.file, m.initial)
	i := config.IndexOf(configured, id)
	if i >= 0 {
		return configured[i]
	}
	for _, a := range m.conf.Addresses {
		if a.Member == id {
			return config.Member{ID: id, Peer: a.Peer, Gossip: a.Gossip, API: a.API}
		}
	}
	return config.Member{ID: id}
}

// authorize refuses every caller that is not a member. TLS has verified before that the caller is of this cluster.
func (m *membership) authorize(caller identity.ID) error {
	if caller.Role == identity.RoleNode && config.IndexOf(m.all(), caller.NodeID()) >= 0 {
		return nil
	}
	return fmt.Errorf("%s is not a member of this cluster", caller)
}

func peerAddresses(members []config.Member) map[dsv.NodeID]string {
	addresses := map[dsv.NodeID]string{}
	for _, m := range members {
		addresses[m.ID] = m.Peer
	}
	return addresses
}

func gossipAddresses(members []config.Member) map[dsv.NodeID]string {
	addresses := map[dsv.NodeID]string{}
	for _, m := range members {
		addresses[m.ID] = m.Gossip
	}
	return addresses
}
