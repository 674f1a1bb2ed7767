package node

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
)

// members are those of the newest CONFIG that this node has applied. Before one is known they are
// those of the configuration file, which has addresses to begin with.
func (n *Node) members() []config.Member { return *cmp.Or(n.inForce.Load(), &n.cfg.Members) }

// roster has the two sources of the members' addresses.
type roster struct {
	mu   sync.Mutex
	conf meta.Config
	file []config.Member // as the last SIGHUP has read them
}

// setAddresses takes the members of a configuration file that was read again.
func (n *Node) setAddresses(file []config.Member) {
	n.roster.mu.Lock()
	defer n.roster.mu.Unlock()
	if n.roster.file = file; n.roster.conf.Epoch > 0 {
		n.useRoster()
	}
}

// setMembers takes the members of a CONFIG. The addresses in the file go before those in CONFIG: a
// machine may have moved.
func (n *Node) setMembers(c meta.Config) {
	n.roster.mu.Lock()
	defer n.roster.mu.Unlock()
	n.roster.conf = c
	n.useRoster()
}

func (n *Node) useRoster() {
	var now []config.Member
	c, file := n.roster.conf, slices.Concat(n.roster.file, n.cfg.Members)
	for _, id := range c.Members {
		m := config.Member{ID: id}
		if i := slices.IndexFunc(c.Addresses, func(a meta.Address) bool { return a.Member == id }); i >= 0 {
			m.Peer, m.Gossip, m.API = c.Addresses[i].Peer, c.Addresses[i].Gossip, c.Addresses[i].API
		}
		if i := config.IndexOf(file, id); i >= 0 {
			m = file[i]
		}
		if m.Peer != "" { // else it left long ago, and this node is reading an old CONFIG
			now = append(now, m)
		}
	}
	n.inForce.Store(&now)
	n.pool.SetMembers(addresses(now, func(m config.Member) string { return m.Peer }))
	n.gossip.SetMembers(addresses(now, func(m config.Member) string { return m.Gossip }))
}

func addresses(members []config.Member, of func(config.Member) string) map[dsv.NodeID]string {
	out := map[dsv.NodeID]string{}
	for _, m := range members {
		out[m.ID] = of(m)
	}
	return out
}

// allowMember refuses all but the members. That the caller is of this cluster is
// checked before.
func (n *Node) allowMember(id identity.ID) error {
	if id.Role == identity.RoleNode && config.IndexOf(n.members(), id.NodeID()) >= 0 {
		return nil
	}
	return fmt.Errorf("%s is no member of this cluster", id)
}
