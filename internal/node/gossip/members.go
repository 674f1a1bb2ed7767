package gossip

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Status is another node's liveness, as this node sees it.
type Status string

// The statuses.
const (
	Unknown Status = "unknown" // never seen
	Alive   Status = "alive"
	Suspect Status = "suspect" // not seen for two rounds of probes
	Dead    Status = "dead"    // answers nobody
	Left    Status = "left"    // stopped gracefully
)

// Member describes another node by its liveness and its latest State.
type Member struct {
	Status   Status
	LastSeen time.Time // last sign of life here
	Sealed   bool      // also true before its first State
	Empty    bool      // see Config
	Current  bool      // its process has addressed this one, so its State is not a replay
	Software string
	Level    int    // 0 if it has not reported one
	Waiting  string // see Config; untrusted text, so look it up and do not show it

	Generation, Stance uint32 // see Config.LogStance
}

// member is what a Gossip tracks about another node.
type member struct {
	configAddr       string      // its host:port in the configuration
	state            *wire.State // the newest, of the process that is or was alive
	addr             memberlist.Address
	alive            bool
	lastSeen         time.Time // zero: never
	stateAt          time.Time // when state was accepted
	ackedIncarnation []byte    // the member's last incarnation that has addressed this process
	lastIncarnation  []byte    // the incarnation in the last State received, even if that was dropped
}

func (m member) current() bool {
	return m.ackedIncarnation != nil && bytes.Equal(m.ackedIncarnation, m.state.GetIncarnation())
}

// Member returns what is known of another member. The status is Unknown for a node that is no member or was never seen.
func (g *Gossip) Member(id dsv.NodeID) Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil || m.lastSeen.IsZero() {
		return Member{Status: Unknown}
	}
	out := Member{Status: Alive, LastSeen: m.lastSeen, Sealed: m.state.GetSealed() || m.state.GetCounter() == 0, Empty: m.state.GetEmpty(), Current: m.current(), Software: m.state.GetSoftware()}
	out.Level = int(m.state.GetLevel())
	out.Waiting = m.state.GetWaiting()
	out.Generation = m.state.GetGeneration()
	out.Stance = m.state.GetStance()
	switch suspectTimeout := time.Duration(2*len(g.members)+1) * probeInterval; {
	case !m.alive && m.state.GetLeaving():
		out.Status = Left
	case !m.alive:
		out.Status = Dead
	case time.Since(m.lastSeen) > suspectTimeout:
		out.Status = Suspect
	}
	return out
}

// membersWhere returns copies of the other members for which wanted is true.
func (g *Gossip) membersWhere(wanted func(*member) bool) (to []member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.members {
		if wanted(m) {
			to = append(to, *m)
		}
	}
	return to
}

// maxSoftware is the most bytes of a State's software.
const maxSoftware = 128

// staleAfter is how long a member's accepted State blocks States that seem older. Without this limit, a forged State
// could block the real ones forever.
const staleAfter = time.Minute

// delegate is what memberlist calls. Some of its methods run under memberlist's
// lock, so none of them calls memberlist.
type delegate struct{ g *Gossip }

var errNotMember = errors.New("it is not a member of this cluster")

// NodeMeta is this node's metadata for its alive message.
func (d *delegate) NodeMeta(int) []byte { return d.g.cfg.Incarnation[:] }

// NotifyAlive rejects the alive messages of nodes that are not members, and malformed ones.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	if id := dsv.NodeID(n.Name); id != d.g.cfg.Self && d.g.members[id] == nil || len(n.Meta) != len(dsv.Incarnation{}) {
		return errNotMember
	}
	if v := uint8(memberlist.ProtocolVersion2Compatible); n.PCur != v || n.PMin > v || n.PMax < v || n.DMin|n.DMax|n.DCur != 0 || n.Addr.To16() == nil {
		// With such a node in its list, memberlist would refuse all further joins, or keep an unusable address forever.
		return errNotMember
	}
	return nil
}

func (d *delegate) NotifyJoin(n *memberlist.Node) {
	d.withMember(n.Name, func(m *member) {
		if !bytes.Equal(m.state.GetIncarnation(), n.Meta) {
			m.state, m.stateAt = &wire.State{Incarnation: n.Meta}, time.Now()
		}
		m.addr, m.alive, m.lastSeen = n.FullAddress(), true, time.Now()
	})
}

func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.NotifyJoin(n) }

func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.withMember(n.Name, func(m *member) { m.alive, m.ackedIncarnation = false, nil })
}

func (d *delegate) AckPayload() []byte { return nil }

func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	// SetMembers may have removed the member and added it again, and memberlist reports no second join.
	if d.g.Member(dsv.NodeID(n.Name)).Status == Unknown {
		d.NotifyJoin(n)
	}
	d.withMember(n.Name, func(m *member) { m.lastSeen = time.Now() })
}

// withMember calls f under the lock with the named member. It does nothing if name is this node or no member.
func (d *delegate) withMember(name string, f func(*member)) {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	if m := d.g.members[dsv.NodeID(name)]; m != nil {
		f(m)
	}
}

// NotifyMsg receives a State that another node has sent.
func (d *delegate) NotifyMsg(b []byte) {
	if b, err := d.g.stateCipher.Open(nil, nil, b, nil); err == nil {
		d.handleState(b)
	}
}

func (d *delegate) handleState(b []byte) {
	s := new(wire.State)
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if wire.Unmarshal(b, s, maxProgress) != nil || len(s.Incarnation) != len(dsv.Incarnation{}) || len(s.Software) > maxSoftware || strings.ContainsFunc(s.Software, unprintable) {
		return
	}
	d.withMember(s.Node, func(m *member) {
		m.lastIncarnation = s.Incarnation
		older := s.Counter <= m.state.GetCounter() || !bytes.Equal(m.state.GetIncarnation(), s.Incarnation)
		if older && time.Since(m.stateAt) < staleAfter {
			return
		}
		if bytes.Contains(s.To, d.g.cfg.Incarnation[:]) {
			m.ackedIncarnation = s.Incarnation
		}
		// A State that announces a leave may arrive after the leave itself, and is then no sign of life.
		if m.state, m.stateAt = s, time.Now(); m.alive {
			m.lastSeen = time.Now()
		}
		if onProgress := d.g.cfg.OnProgress; onProgress != nil {
			onProgress(dsv.NodeID(s.Node), s.Progress)
		}
	})
}

// GetBroadcasts has nothing to add to memberlist's packets: see Broadcast.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns this node's half of a push/pull exchange.
func (d *delegate) LocalState(bool) []byte { return d.g.encodeState(nil) }

// MergeRemoteState receives the other node's half of a push/pull exchange.
func (d *delegate) MergeRemoteState(b []byte, _ bool) { d.NotifyMsg(b) }

// logWriter passes memberlist's log lines to slog. Remote hosts can cause such lines and choose their length, so they
// are truncated, and above debug level at most one a second is logged.
type logWriter struct {
	log *slog.Logger

	mu   sync.Mutex
	last time.Time
}

func (l *logWriter) Write(b []byte) (int, error) {
	prefix, line, _ := strings.Cut(string(bytes.TrimSpace(b)), " memberlist: ")
	level, ok := map[string]slog.Level{"[DEBUG]": slog.LevelDebug, "[INFO]": slog.LevelInfo}[prefix]
	if !ok {
		level = slog.LevelWarn
	}
	if level > slog.LevelDebug {
		l.mu.Lock()
		defer l.mu.Unlock()
		if time.Since(l.last) < time.Second {
			return len(b), nil
		}
		l.last = time.Now()
	}
	l.log.Log(context.Background(), level, "gossip: "+line[:min(len(line), 500)])
	return len(b), nil
}
