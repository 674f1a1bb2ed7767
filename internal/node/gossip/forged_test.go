package gossip

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/long"
)

const (
	lastNumber   = 1<<32 - 1 // of memberlist's incarnations
	someMeta     = "0123456789abcdef"
	trueVersions = "\x01\x05\x02\x00\x00\x00"
)

// str and number are msgpack.
func str(s string) string {
	return "\xda" + string(binary.BigEndian.AppendUint16(nil, uint16(len(s)))) + s
}
func number(n uint32) string { return "\xce" + string(binary.BigEndian.AppendUint32(nil, n)) }

// saysAlive is memberlist's alive message for a member at port 7946.
func saysAlive(id dsv.NodeID, n uint32, ip []byte, meta, versions string) string {
	return "\x04\x86" + str("Incarnation") + number(n) + str("Node") + str(string(id)) +
		str("Addr") + str(string(ip)) + str("Port") + number(7946) + str("Meta") + str(meta) + str("Vsn") + str(versions)
}

// saysDead is memberlist's message that a member is dead.
func saysDead(id dsv.NodeID, n uint32) string {
	return "\x05\x83" + str("Incarnation") + number(n) + str("Node") + str(string(id)) + str("From") + str("x")
}

// packet seals messages with the gossip key.
func packet(messages ...string) []byte {
	plain := []byte{compoundType, byte(len(messages))}
	for _, m := range messages {
		plain = binary.BigEndian.AppendUint16(plain, uint16(len(m)))
	}
	head := append([]byte{1}, rand.Text()[:12]...)
	return crypt.GCM(key.Reveal()).Seal(head, head[1:], append(plain, strings.Join(messages, "")...), nil)
}

// startAll starts the members unsealed, and returns the transport of somebody else.
func (g *group) startAll() (attacker Transport) {
	for _, id := range g.ids {
		g.open.Store(id, true)
		g.start(id)
	}
	g.within(30*time.Second, "open", func(_, _ dsv.NodeID, m Member) bool { return m.Status == Alive && !m.Sealed })
	attacker, err := g.net.Transport("10.0.0.99:7946")
	if err != nil {
		g.t.Fatal(err)
	}
	return attacker
}

// With the gossip key alone: he says that n2 is dead, with the highest number that n1 takes. If n2 could not refute that, the word
// would go round for ever among fifteen members.
func TestAForgedDeathIsRefuted(t *testing.T) {
	survives(t, func(n1 *Gossip, addr string) {
		n2 := New(Config{Self: "n2", Incarnation: dsv.NewIncarnation(), Bind: "127.0.0.1:0", Key: key, LogKey: logKey,
			Sealed: func() bool { return false }, Logger: slog.New(slog.DiscardHandler)})
		n1.SetMembers(map[dsv.NodeID]string{"n2": "127.0.0.1:1"})
		n2.SetMembers(map[dsv.NodeID]string{"n1": addr})
		conn, err := net.Dial("udp", addr)
		if err = errors.Join(err, n2.Start(t.Context())); err != nil {
			t.Fatal(err)
		}
		defer n2.Close()
		defer conn.Close()
		becomes := func(want Status, limit time.Duration) bool {
			for end := time.Now().Add(limit); n1.Member("n2").Status != want && time.Now().Before(end); {
				time.Sleep(time.Millisecond)
			}
			return n1.Member("n2").Status == want
		}
		becomes(Alive, 15*time.Second)
		for _, n := range []string{number(lastNumber), "\xcf\x00\x00\x00\x00\xff\xff\xff\xff", "\xd2\xff\xff\xff\xff", "\xd1\xff\xff", "\xff"} {
			_, _ = conn.Write(packet(strings.Replace(saysDead("n2", 7), number(7), n, 1)))
			if becomes(Dead, 200*time.Millisecond) {
				t.Fatalf("n1 takes the number %q", n)
			}
		}
		_, _ = conn.Write(packet(saysDead("n2", uint32(time.Now().Unix()))))
		if !becomes(Dead, 5*time.Second) || !becomes(Alive, 25*time.Second) {
			t.Errorf("n2 stays %s", n1.Member("n2").Status)
		}
	})
}

// With the gossip key alone: he says that a node is back which has long been off. An empty disk must not count on that one.
func TestForgedAliveIsNotCurrent(t *testing.T) {
	bubble(t, 3, func(t *testing.T, g *group) {
		attacker := g.startAll()
		defer attacker.Shutdown()
		was := *g.live["n2"].ml.LocalNode()
		g.stop("n2")
		time.Sleep(time.Hour)
		_, _ = attacker.WriteTo(packet(saysAlive("n2", 99, was.Addr, string(was.Meta), trueVersions)), host("n1")+":7946")
		time.Sleep(time.Second)
		if m := g.live["n1"].Member("n2"); m.Status != Alive || m.Current {
			t.Errorf("n2 is %+v", m)
		}
	})
}

// With the gossip key alone: a few packets, once. Twelve minutes later n5 restarts, as with an empty disk.
func TestForgedAliveEndsWithItsSender(t *testing.T) {
	long.Only(t)
	for name, versions := range map[string]string{"other metadata": trueVersions, "other versions": "\x05\x05\x05\x07\x07\x07"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 5, func(t *testing.T, g *group) {
				attacker := g.startAll()
				for _, about := range g.ids[:4] {
					for _, to := range g.ids {
						_, _ = attacker.WriteTo(packet(saysAlive(about, lastNumber, g.live[about].ml.LocalNode().Addr, someMeta, versions)), host(to)+":7946")
					}
				}
				time.Sleep(time.Second)
				_ = attacker.Shutdown()
				time.Sleep(10 * time.Minute)
				g.stop("n5")
				time.Sleep(2 * time.Minute)
				g.start("n5")
				g.stop("n1") // a quick restart does not help
				time.Sleep(2 * time.Second)
				g.start("n1")
				time.Sleep(5 * time.Minute)
				for _, id := range g.ids[:4] { // as Node.filledMembers decides
					if m := g.live["n5"].Member(id); m.Status != Alive || m.Sealed || !m.Current {
						t.Errorf("n5 sees %s as %s, sealed %v", id, m.Status, m.Sealed)
					}
				}
			})
		})
	}
}

// tapped records what is sent to n1.
type tapped struct {
	Transport
	mu  *sync.Mutex
	got *[][]byte
}

func (t tapped) WriteTo(b []byte, to string) (time.Time, error) {
	if to == host("n1")+":7946" {
		t.mu.Lock()
		*t.got = append(*t.got, bytes.Clone(b))
		t.mu.Unlock()
	}
	return t.Transport.WriteTo(b, to)
}

// No key at all: somebody on the network has recorded what n2 sent to n1 on a good day. After a power cut n1 and n2 wait
// with empty disks. He cuts n1 from n2 for a minute, and sends the old packets again.
func TestRecordedGossipEndsNoWait(t *testing.T) {
	bubble(t, 5, func(t *testing.T, g *group) {
		var mu sync.Mutex
		var got [][]byte
		start := func(id dsv.NodeID, tap, empty bool) {
			c := g.config(id)
			c.Empty = func() bool { return empty }
			tr, err := g.net.Transport(c.Bind)
			if err != nil {
				t.Fatal(err)
			}
			if c.Transport = tr; tap {
				c.Transport = tapped{tr, &mu, &got}
			}
			x, members := New(c), map[dsv.NodeID]string{}
			for _, m := range g.ids {
				members[m] = host(m) + ":7946"
			}
			x.SetMembers(members)
			if err := x.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			g.live[id] = x
		}
		filled := func() (l []dsv.NodeID) { // as Node.filled
			for _, id := range g.ids {
				if m := g.live["n1"].Member(id); m.Status == Alive && m.Current && !m.Sealed && !m.Empty {
					l = append(l, id)
				}
			}
			return l
		}
		for _, id := range g.ids {
			g.open.Store(id, true)
			start(id, id == "n2", false)
		}
		time.Sleep(time.Minute)
		mu.Lock()
		got = nil
		mu.Unlock()
		time.Sleep(3 * time.Second)
		mu.Lock()
		old := got
		mu.Unlock()
		for _, id := range g.ids {
			g.stop(id)
		}
		time.Sleep(time.Hour)
		for i, id := range g.ids {
			if i < 3 {
				g.open.Delete(id)
			}
			start(id, false, i < 3)
		}
		time.Sleep(30 * time.Second)
		if l := filled(); len(l) != 2 {
			t.Errorf("n1 takes %v for filled", l)
		}
		g.net.CutBoth(host("n1"), host("n2"))
		time.Sleep(61 * time.Second)
		attacker, err := g.net.Transport("10.0.0.99:7946")
		if err != nil {
			t.Fatal(err)
		}
		defer attacker.Shutdown()
		for _, b := range old {
			_, _ = attacker.WriteTo(b, host("n1")+":7946")
		}
		time.Sleep(time.Second)
		if l := filled(); len(l) >= 3 {
			t.Errorf("after %d old packets n1 takes %v for filled, and begins anew", len(old), l)
		}
	})
}

// deaf gets no packets, as behind a firewall that lets only TCP in.
type deaf struct{ Transport }

func (deaf) PacketCh() <-chan *memberlist.Packet { return nil }

// A node that gets no packets learns all the same that the others are current.
func TestCurrentWithoutPackets(t *testing.T) {
	bubble(t, 3, func(t *testing.T, g *group) {
		g.start("n1")
		g.start("n2")
		c := g.config("n3")
		tr, err := g.net.Transport(c.Bind)
		if err != nil {
			t.Fatal(err)
		}
		c.Transport = deaf{tr}
		g.live["n3"] = New(c)
		g.live["n3"].SetMembers(map[dsv.NodeID]string{"n1": host("n1") + ":7946", "n2": host("n2") + ":7946"})
		if err := g.live["n3"].Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rejoinInterval + time.Second)
		for _, id := range g.ids[:2] {
			if m := g.live["n3"].Member(id); !m.Current {
				t.Errorf("%s is %+v", id, m)
			}
		}
	})
}
