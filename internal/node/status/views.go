package status

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// role is a kind of process. Views carry these words, so they never change.
type role string

const (
	roleNode   role = "node"
	roleKeeper role = "keeper"
	roleBroker role = "broker"
)

// process is a node, a keeper or a broker.
type process struct {
	role role
	id   string
	host string // It is "" if the process counts as a machine of its own.
}

// name returns what a wire.View calls the process.
func (p process) name() string { return string(p.role) + " " + p.id }

// subject returns what findings about the process have as their subject.
func (p process) subject() string {
	if p.role == roleBroker {
		return p.name()
	}
	return p.id
}

// machine returns the name of the machine that runs the process.
func (p process) machine() string {
	if p.host == "" {
		return p.subject()
	}
	return p.host
}

// String returns a text like "broker 1 on vault1".
func (p process) String() string {
	if p.host == "" {
		return p.name()
	}
	return p.name() + " on " + p.host
}

// View returns what this node sees of the other processes and of its disk, for the other members. It does not block.
func (rp *Reporter) View() *wire.View {
	return rp.cfg.viewOf(rp.cfg.NodeView.Members(), rp.cfg.NodeView.Keepers())
}

// viewOf leaves out the members that are sealed, since no node has a connection to those.
func (c Config) viewOf(others []dsv.MemberStatus, keepers []dsv.KeeperStatus) *wire.View {
	view := &wire.View{DiskSlow: c.DiskSlow != nil && c.DiskSlow(), LogSlow: c.Log.Slow()}
	add := func(p process, reached bool) {
		switch {
		case len(view.Reached)+len(view.Missed) == peer.MaxViewed:
		case reached:
			view.Reached = append(view.Reached, p.name())
		default:
			view.Missed = append(view.Missed, p.name())
		}
	}
	for _, b := range c.Log.Contacts() {
		add(process{role: roleBroker, id: fmt.Sprint(b.ID)}, b.Silence == commitlog.NoOutage)
	}
	for _, k := range keepers {
		add(process{role: roleKeeper, id: string(k.Keeper)}, k.Reachable)
	}
	for _, m := range others {
		if !m.Sealed || m.State != stateAlive {
			add(process{role: roleNode, id: string(m.Node)}, c.Peers.Reachable(m.Node))
		}
	}
	return view
}

// witnesses is how many other nodes must agree before their word counts, since one may lie.
const witnesses = 2

// survey holds the views of the nodes that have answered. It trusts that of this node, and no single other one.
type survey struct {
	self      process
	processes []process
	views     map[process]*wire.View // A node of release 0.6 has none.
}

// gap says that a node does not reach a process.
type gap struct{ from, to process }

func (s survey) reaches(from, to process) bool {
	return slices.Contains(s.views[from].GetReached(), to.name())
}

func (s survey) misses(from, to process) bool {
	return slices.Contains(s.views[from].GetMissed(), to.name())
}

// isUp reports whether a process is known to serve other machines.
func (s survey) isUp(p process) bool {
	if p == s.self || p.role == roleNode && s.reaches(s.self, p) {
		return true
	}
	fromAfar := func(n process) bool { return n.machine() != p.machine() && s.reaches(n, p) }
	return fromAfar(s.self) || lists.Count(s.processes, fromAfar) >= witnesses
}

// isDown reports whether a process is known to serve no other machine. A process may be neither up nor down.
func (s survey) isDown(p process) bool {
	return !s.isUp(p) && (s.misses(s.self, p) || len(s.gapsTo(p)) >= witnesses)
}

// gapsTo returns a gap for each node that misses one of the processes.
func (s survey) gapsTo(targets ...process) (gaps []gap) {
	for _, to := range targets {
		for _, from := range s.processes {
			if from != to && s.misses(from, to) {
				gaps = append(gaps, gap{from, to})
			}
		}
	}
	return gaps
}

// partialGaps returns the gaps to processes that are up. A connection between nodes has two ends, so a gap does not
// count if the node at the other end says that the connection works.
func (s survey) partialGaps() []gap {
	up := slices.DeleteFunc(slices.Clone(s.processes), func(p process) bool { return !s.isUp(p) })
	return slices.DeleteFunc(s.gapsTo(up...), func(g gap) bool { return s.reaches(g.to, g.from) })
}

// on returns the processes of a machine.
func (s survey) on(machine string) []process {
	return lists.FilterMap(s.processes, func(p process) (process, bool) { return p, p.machine() == machine })
}

// isIsolated reports whether this node reaches nothing on any other machine. Silent nodes alone do not show that.
func (s survey) isIsolated() bool {
	missesService := false
	for _, p := range s.processes {
		switch {
		case p.machine() == s.self.machine():
		case !s.misses(s.self, p):
			return false
		case p.role != roleNode:
			missesService = true
		}
	}
	return missesService && s.self.host != ""
}
