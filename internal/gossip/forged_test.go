package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv"
)

// forgedAlive is memberlist's alive message for a member at its true address, with the last incarnation number.
func forgedAlive(id dsv.NodeID, ip []byte, versions string) []byte {
	str := func(s string) string { return string([]byte{0xa0 + byte(len(s))}) + s }
	plain := "\x04\x86" + str("Incarnation") + "\xce\xff\xff\xff\xff" + str("Node") + str(string(id)) +
		str("Addr") + str(string(ip)) + str("Port") + "\xcd\x1f\x0a" +
		str("Meta") + str("0123456789abcdef") + str("Vsn") + str(versions)
	block, _ := aes.NewCipher(key.Reveal())
	gcm, _ := cipher.NewGCM(block)
	nonce := make([]byte, 12)
	_, _ = rand.Read(nonce)
	return gcm.Seal(append([]byte{1}, nonce...), nonce, []byte(plain), nil)
}

// With the gossip key alone: a few packets, once. Twelve minutes later n5 starts anew, as with an empty disk.
func TestForgedAliveEndsWithItsSender(t *testing.T) {
	for name, versions := range map[string]string{"other metadata": "\x01\x05\x02\x00\x00\x00", "other versions": "\x05\x05\x05\x07\x07\x07"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 5, func(t *testing.T, g *group) {
				for _, id := range g.ids {
					g.open.Store(id, true)
					g.start(id)
				}
				g.within(20*time.Second, "open", func(_, _ dsv.NodeID, m Member) bool { return m.Status == Alive && !m.Sealed })
				thief, err := g.net.Transport("10.0.0.99:7946")
				if err != nil {
					t.Fatal(err)
				}
				for _, about := range g.ids[:4] {
					for _, to := range g.ids {
						_, _ = thief.WriteTo(forgedAlive(about, g.live[about].ml.LocalNode().Addr, versions), host(to)+":7946")
					}
				}
				time.Sleep(time.Second)
				_ = thief.Shutdown()
				time.Sleep(10 * time.Minute)
				g.stop("n5")
				time.Sleep(2 * time.Minute)
				g.start("n5")
				g.stop("n1") // a quick restart does not help
				time.Sleep(2 * time.Second)
				g.start("n1")
				time.Sleep(5 * time.Minute)
				for _, id := range g.ids[:4] { // as Node.filled judges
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
		thief, err := g.net.Transport("10.0.0.99:7946")
		if err != nil {
			t.Fatal(err)
		}
		defer thief.Shutdown()
		for _, b := range old {
			_, _ = thief.WriteTo(b, host("n1")+":7946")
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
		time.Sleep(rejoinEvery + time.Second)
		for _, id := range g.ids[:2] {
			if m := g.live["n3"].Member(id); !m.Current {
				t.Errorf("%s is %+v", id, m)
			}
		}
	})
}
