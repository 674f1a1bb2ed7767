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
	Level    int    // 0 if it has not told
	Waiting  string // see Config; any text, so look it up and do not show it

	Generation, Stance uint32 // see Config.Copy
}

// member is another node.
type member struct {
	listed string      // its host:port in the configuration
	said   *wire.State // the newest, of the process that is or was alive
	addr   memberlist.Address
	alive  bool
	seen   time.Time // zero: never
	heard  time.Time // when said was taken
	met    []byte    // incarnation of the last process that has named this one
	last   []byte    // incarnation in the last State that came, even if it was not taken
}

func (m member) current() bool { return m.met != nil && bytes.Equal(m.met, m.said.GetIncarnation()) }

// Member is another member of the cluster.
func (g *Gossip) Member(id dsv.NodeID) Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil || m.seen.IsZero() {
		return Member{Status: Unknown}
	}
	out := Member{Status: Alive, LastSeen: m.seen, Sealed: m.said.GetSealed() || m.said.GetCounter() == 0, Empty: m.said.GetEmpty(), Current: m.current(), Software: m.said.GetSoftware()}
	out.Level = int(m.said.GetLevel())
	out.Waiting = m.said.GetWaiting()
	out.Generation = m.said.GetGeneration()
	out.Stance = m.said.GetStance()
	switch patience := time.Duration(2*len(g.members)+1) * probeEvery; {
	case !m.alive && m.said.GetLeaving():
		out.Status = Left
	case !m.alive:
		out.Status = Dead
	case time.Since(m.seen) > patience:
		out.Status = Suspect
	}
	return out
}

// those returns copies of some other nodes.
func (g *Gossip) those(wanted func(*member) bool) (to []member) {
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

// staleAfter is how long what is known of a member keeps out States that seem older. It may be forged: then it
// would keep out the true ones for ever.
const staleAfter = time.Minute

// delegate is what memberlist calls. Some of its methods run under memberlist's
// lock, so none of them calls memberlist.
type delegate struct{ g *Gossip }

var errStranger = errors.New("it is no member of this cluster")

// NodeMeta is this node's metadata for its alive message.
func (d *delegate) NodeMeta(int) []byte { return d.g.cfg.Incarnation[:] }

// NotifyAlive refuses the alive messages of strangers.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	if id := dsv.NodeID(n.Name); id != d.g.cfg.Self && d.g.members[id] == nil || len(n.Meta) != len(dsv.Incarnation{}) {
		return errStranger
	}
	if v := uint8(memberlist.ProtocolVersion2Compatible); n.PCur != v || n.PMin > v || n.PMax < v || n.DMin|n.DMax|n.DCur != 0 || n.Addr.To16() == nil {
		return errStranger // memberlist would join nobody any more, or keep for good an address that it cannot send to
	}
	return nil
}

func (d *delegate) NotifyJoin(n *memberlist.Node) {
	d.about(n.Name, func(m *member) {
		if !bytes.Equal(m.said.GetIncarnation(), n.Meta) {
			m.said, m.heard = &wire.State{Incarnation: n.Meta}, time.Now()
		}
		m.addr, m.alive, m.seen = n.FullAddress(), true, time.Now()
	})
}

func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.NotifyJoin(n) }

func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.about(n.Name, func(m *member) { m.alive, m.met = false, nil })
}

func (d *delegate) AckPayload() []byte { return nil }

func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	if d.g.Member(dsv.NodeID(n.Name)).Status == Unknown { // SetMembers has dropped it and taken it again: memberlist tells of no second join
		d.NotifyJoin(n)
	}
	d.about(n.Name, func(m *member) { m.seen = time.Now() })
}

// about calls f under the lock, unless name is this node or a stranger.
func (d *delegate) about(name string, f func(*member)) {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	if m := d.g.members[dsv.NodeID(name)]; m != nil {
		f(m)
	}
}

// NotifyMsg takes a State that another node has sent.
func (d *delegate) NotifyMsg(b []byte) {
	if b, err := d.g.seal.Open(nil, nil, b, nil); err == nil {
		d.hear(b)
	}
}

func (d *delegate) hear(b []byte) {
	s := new(wire.State)
	strange := func(r rune) bool { return r < ' ' || r > '~' }
	if wire.Unmarshal(b, s, maxProgress) != nil || len(s.Incarnation) != len(dsv.Incarnation{}) || len(s.Software) > maxSoftware || strings.ContainsFunc(s.Software, strange) {
		return
	}
	d.about(s.Node, func(m *member) {
		m.last = s.Incarnation
		older := s.Counter <= m.said.GetCounter() || !bytes.Equal(m.said.GetIncarnation(), s.Incarnation)
		if older && time.Since(m.heard) < staleAfter {
			return
		}
		if bytes.Contains(s.To, d.g.cfg.Incarnation[:]) {
			m.met = s.Incarnation
		}
		if m.said, m.heard = s, time.Now(); m.alive { // that it leaves may come late
			m.seen = time.Now()
		}
		if hear := d.g.cfg.HearProgress; hear != nil {
			hear(dsv.NodeID(s.Node), s.Progress)
		}
	})
}

// GetBroadcasts has nothing to add to memberlist's packets: see Tell.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState is this node's half of a push/pull.
func (d *delegate) LocalState(bool) []byte { return d.g.state(nil) }

// MergeRemoteState takes the other's half.
func (d *delegate) MergeRemoteState(b []byte, _ bool) { d.NotifyMsg(b) }

// logLines hands memberlist's log lines to slog. Others can cause
// them and choose their length, so at most one a second is logged, and that is cut.
type logLines struct {
	log *slog.Logger

	mu   sync.Mutex
	last time.Time
}

func (l *logLines) Write(b []byte) (int, error) {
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
