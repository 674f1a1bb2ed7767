package gossip

import (
	"bytes"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// Status is what this node thinks of another.
type Status string

// The statuses.
const (
	Unknown Status = "unknown" // never heard of
	Alive   Status = "alive"
	Suspect Status = "suspect" // not heard of for two rounds of probes
	Dead    Status = "dead"    // answers nobody
	Left    Status = "left"    // stopped on purpose
)

// Member is another node and what it last said.
type Member struct {
	Status   Status
	LastSeen time.Time // last sign of life here
	Sealed   bool      // or it has not said anything yet
	Empty    bool      // see Config
	Current  bool      // its process has spoken to this one, so this is no recording of an earlier day
	Software string
}

// member is another node.
type member struct {
	said  *wire.State // the newest, of the process that is or was alive
	addr  memberlist.Address
	alive bool
	seen  time.Time // zero: never
	heard time.Time // when said was taken
	met   []byte    // incarnation of the last process that has named this one
	last  []byte    // incarnation in the last State that came, even if it was not taken
}

func (m *member) current() bool { return m.met != nil && bytes.Equal(m.met, m.said.GetIncarnation()) }

// Member is another member of the cluster.
func (g *Gossip) Member(id dsv.NodeID) Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil || m.seen.IsZero() {
		return Member{Status: Unknown}
	}
	out := Member{Status: Alive, LastSeen: m.seen, Sealed: m.said.GetSealed() || m.said.GetCounter() == 0, Empty: m.said.GetEmpty(), Software: m.said.GetSoftware()}
	out.Current = m.current()
	patience := time.Duration(2*len(g.members)+1) * probeEvery
	switch {
	case !m.alive && m.said.GetLeaving():
		out.Status = Left
	case !m.alive:
		out.Status = Dead
	case time.Since(m.seen) > patience:
		out.Status = Suspect
	}
	return out
}

// alive are the other nodes that are alive.
func (g *Gossip) alive() (to []member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.members {
		if m.alive {
			to = append(to, *m)
		}
	}
	return to
}
