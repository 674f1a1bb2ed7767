package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

var key, logKey = dsv.SecretOf(bytes.Repeat([]byte{7}, 32)), dsv.SecretOf(bytes.Repeat([]byte{9}, 32))

type group struct {
	t    *testing.T
	net  *memnet.Net
	ids  []dsv.NodeID
	live map[dsv.NodeID]*Gossip
	open sync.Map // ids that are not sealed
	key  func(dsv.NodeID) dsv.Secret
	log  *slog.Logger
}

func host(id dsv.NodeID) string { return "10.0.0." + string(id[1:]) }

func (g *group) config(id dsv.NodeID) Config {
	return Config{Self: id, Incarnation: dsv.NewIncarnation(), Software: "dsv test", Bind: host(id) + ":7946", Key: g.key(id), LogKey: logKey, Logger: g.log,
		Level: 7, Waiting: func() string { return "starting" },
		Sealed: func() bool { _, open := g.open.Load(id); return !open }}
}

func (g *group) start(id dsv.NodeID) {
	g.t.Helper()
	c := g.config(id)
	var err error
	if c.Transport, err = g.net.Transport(c.Bind); err != nil {
		g.t.Fatal(err)
	}
	x := New(c)
	members := map[dsv.NodeID]string{}
	for _, m := range g.ids {
		members[m] = host(m) + ":7946"
	}
	x.SetMembers(members)
	if err := x.Start(g.t.Context()); err != nil {
		g.t.Fatal(err)
	}
	g.live[id] = x
}

func (g *group) stop(id dsv.NodeID) {
	if err := g.live[id].Close(); err != nil {
		g.t.Error(err)
	}
	delete(g.live, id)
}

// within waits in the bubble's time until every live node sees every other so.
func (g *group) within(limit time.Duration, what string, ok func(at, about dsv.NodeID, m Member) bool) {
	g.t.Helper()
	for deadline := time.Now().Add(limit); ; time.Sleep(250 * time.Millisecond) {
		missing := ""
		for at, x := range g.live {
			for _, about := range g.ids {
				if m := x.Member(about); about != at && !ok(at, about, m) {
					missing = fmt.Sprintf("%s sees %s as %s, sealed %v", at, about, m.Status, m.Sealed)
				}
			}
		}
		if missing == "" {
			return
		}
		if time.Now().After(deadline) {
			g.t.Fatalf("not within %v: %s: %s", limit, what, missing)
		}
	}
}

func alive(_, _ dsv.NodeID, m Member) bool { return m.Status == Alive }

// bubble runs f with a group of n nodes, none of which is started.
func bubble(t *testing.T, n int, f func(t *testing.T, g *group)) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{t: t, net: memnet.New(), live: map[dsv.NodeID]*Gossip{}, log: slog.New(slog.DiscardHandler)}
		g.key = func(dsv.NodeID) dsv.Secret { return key }
		for i := range n {
			g.ids = append(g.ids, dsv.NodeID(fmt.Sprint("n", i+1)))
		}
		defer func() {
			for id := range g.live {
				g.stop(id)
			}
			time.Sleep(memnet.MemberlistLinger)
		}()
		f(t, g)
	})
}

func TestASealedNodeTellsWhy(t *testing.T) {
	bubble(t, 2, func(t *testing.T, g *group) {
		g.open.Store(g.ids[0], true)
		for _, id := range g.ids {
			g.start(id)
		}
		g.within(time.Minute, "each knows the other's state", func(_, about dsv.NodeID, m Member) bool {
			return m.Level == 7 && (m.Waiting == "starting") == (about == g.ids[1])
		})
	})
}

func TestConverge(t *testing.T) {
	bubble(t, 5, func(t *testing.T, g *group) {
		for _, id := range g.ids {
			g.start(id)
		}
		all := func(_, about dsv.NodeID, m Member) bool {
			_, open := g.open.Load(about)
			return m.Status == Alive && m.Software == "dsv test" && m.Sealed == !open
		}
		g.within(15*time.Second, "what they began with", all)
		g.open.Store(dsv.NodeID("n2"), true)
		g.within(3*time.Second, "a change", all)
		time.Sleep(30 * time.Second)
		g.within(0, "no change", all)
	})
}

func TestLeaveDieAndReturn(t *testing.T) {
	bubble(t, 5, func(t *testing.T, g *group) {
		for _, id := range g.ids {
			g.start(id)
		}
		g.within(15*time.Second, "all heard", func(_, _ dsv.NodeID, m Member) bool { return m.Status == Alive && m.Software != "" })

		start := time.Now()
		if err := g.live["n4"].Leave(time.Second); err != nil {
			t.Error(err)
		}
		g.stop("n4")
		g.within(time.Second-time.Since(start), "left", func(_, about dsv.NodeID, m Member) bool { return about != "n4" || m.Status == Left })
		g.stop("n5") // as in a crash
		g.within(40*time.Second, "left and dead", func(_, about dsv.NodeID, m Member) bool {
			return m.Status == map[dsv.NodeID]Status{"n1": Alive, "n2": Alive, "n3": Alive, "n4": Left, "n5": Dead}[about]
		})
		if m := g.live["n1"].Member("n5"); m.Software == "" {
			t.Errorf("what the dead one said last is gone: %+v", m)
		}
		g.open.Store(dsv.NodeID("n5"), true)
		g.start("n5")
		g.start("n4")
		g.within(20*time.Second, "back again", alive)
		g.within(10*time.Second, "what the new process says", func(_, about dsv.NodeID, m Member) bool { return about != "n5" || !m.Sealed })
	})
}

// A node that was cut off for so long that both sides gave the other up is
// found again after the heal.
func TestCutAndHeal(t *testing.T) {
	bubble(t, 5, func(t *testing.T, g *group) {
		for _, id := range g.ids {
			g.start(id)
		}
		g.within(15*time.Second, "all alive", alive)
		for _, id := range g.ids[1:] {
			g.net.CutBoth(host("n1"), host(id))
		}
		g.within(2*time.Minute, "given up on both sides", func(at, about dsv.NodeID, m Member) bool {
			return (m.Status == Dead) == (at == "n1" || about == "n1")
		})
		time.Sleep(3 * time.Minute)
		for _, id := range g.ids[1:] {
			g.net.HealBoth(host("n1"), host(id))
		}
		g.within(20*time.Second, "together again", alive)
	})
}

type lines struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func TestWrongKeyNeverJoins(t *testing.T) {
	bubble(t, 3, func(t *testing.T, g *group) {
		var log lines
		g.log = slog.New(slog.NewTextHandler(&log, nil))
		g.key = func(id dsv.NodeID) dsv.Secret {
			if id == "n3" {
				return dsv.SecretOf(bytes.Repeat([]byte{8}, 32))
			}
			return key
		}
		for _, id := range g.ids {
			g.start(id)
		}
		time.Sleep(2 * time.Minute)
		g.within(0, "n3 stays outside", func(at, about dsv.NodeID, m Member) bool {
			return (m.Status == Unknown) == (at == "n3" || about == "n3")
		})
		log.mu.Lock()
		defer log.mu.Unlock()
		s := log.b.String()
		if n := strings.Count(s, "\n"); n == 0 || n > 3*150 {
			t.Errorf("%d log lines in two minutes", n)
		}
		if strings.Contains(s, "\\a\\a\\a") || strings.Contains(s, "BwcHBwcH") {
			t.Error("the log tells the key")
		}
	})
}

// The same over UDP and TCP on the loopback.
func TestRealNetwork(t *testing.T) {
	var nodes []*Gossip
	members := map[dsv.NodeID]string{"n1": "127.0.0.1:1", "n2": "127.0.0.1:1"}
	for _, id := range []dsv.NodeID{"n1", "n2"} {
		x := New(Config{Self: id, Incarnation: dsv.NewIncarnation(), Software: "dsv test", Sealed: func() bool { return id == "n2" }, Bind: "127.0.0.1:0", Key: key, LogKey: logKey, Logger: slog.New(slog.DiscardHandler)})
		x.SetMembers(members)
		if err := x.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = x.Close() }()
		nodes, members[id] = append(nodes, x), x.ml.LocalNode().Address()
	}
	until := func(what string, ok func() bool) {
		t.Helper()
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for limit := time.After(long.Timeout); !ok(); {
			select {
			case <-tick.C:
			case <-limit:
				t.Fatalf("not in 20 s: %s", what)
			}
		}
	}
	until("know each other", func() bool {
		return nodes[0].Member("n2").Sealed && nodes[1].Member("n1").Software != ""
	})
	var first net.Conn
	for i := range maxStreams + 10 { // unauthenticated clients that send nothing
		c, err := net.Dial("tcp", members["n1"])
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if i == 0 {
			first = c
		}
	}
	_ = first.SetReadDeadline(time.Now().Add(pushPullTimeout / 2))
	if _, err := first.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the first of too many connections is still open: %v", err)
	}
	// One who says much is cut off before it fills memory: nothing is decrypted before its end.
	loud, err := net.Dial("tcp", members["n1"])
	if err != nil {
		t.Fatal(err)
	}
	defer loud.Close()
	const encrypted = 10
	if _, err = loud.Write([]byte{encrypted, 1, 0, 0, 0}); err == nil { // 16 MiB follow
		_, err = loud.Write(make([]byte, 16<<20-1))
	}
	if err == nil {
		t.Error("16 MiB of a stranger were taken")
	}
	if err := nodes[1].Leave(5 * time.Second); err != nil {
		t.Error(err)
	}
	until("left", func() bool { return nodes[0].Member("n2").Status == Left })
}
