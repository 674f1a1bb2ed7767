package gossip

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// lone is n1 of a cluster of two, not started.
func lone() (*Gossip, *delegate) {
	g := New(Config{Self: "n1", Incarnation: dsv.NewIncarnation(), Sealed: func() bool { return true }, Key: key, LogKey: logKey, Logger: slog.New(slog.DiscardHandler)})
	g.SetMembers(map[dsv.NodeID]string{"n1": host("n1") + ":7946", "n2": host("n2") + ":7946"})
	return g, &delegate{g}
}

func TestSuspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, d := lone()
		check := func(want Status) {
			t.Helper()
			if s := g.Member("n2").Status; s != want {
				t.Errorf("%s, want %s", s, want)
			}
		}
		n2 := &memberlist.Node{Name: "n2", Meta: make([]byte, 16)}
		check(Unknown)
		d.NotifyJoin(n2)
		check(Alive)
		time.Sleep(3*probeInterval + 1)
		check(Suspect)
		d.NotifyPingComplete(n2, 0, nil)
		check(Alive)
	})
}

// What is said about a former process, a non-member or the listener itself changes
// nothing, nor does what no node says.
func TestNotAccepted(t *testing.T) {
	g, d := lone()
	now, before := dsv.NewIncarnation(), dsv.NewIncarnation()
	say := func(node string, inc []byte, counter uint64, software string) {
		d.handleState(wire.Marshal(&wire.State{Node: node, Incarnation: inc, Counter: counter, Software: software}))
	}
	say("n2", nil, 9, "not heard of yet")
	n2 := &memberlist.Node{Name: "n2", Meta: now[:]}
	d.NotifyJoin(n2)
	say("n2", now[:], 5, "dsv")
	say("n2", now[:], 5, "again")
	say("n2", now[:], 4, "older")
	say("n2", before[:], 9, "before")
	say("n2", now[:], 9, strings.Repeat("x", 1<<20))
	say("n2", now[:], 9, "\x1b[2J")
	say("n3", now[:], 9, "a stranger")
	say("n1", now[:], 9, "itself")
	if m := g.Member("n2"); m.Software != "dsv" || len(g.members) != 1 || g.localState.Counter != 0 {
		t.Errorf("%+v", m)
	}
	d.NotifyUpdate(&memberlist.Node{Name: "n2", Meta: before[:]})
	if m := g.Member("n2"); m.Software != "" {
		t.Errorf("after a restart: %+v", m)
	}
	for name, n := range map[string]*memberlist.Node{
		"a stranger": {Name: "n3", Meta: now[:]}, "no metadata": {Name: "n2"}, "junk": {Name: "n2", Meta: []byte("junk")},
		"other versions": {Name: "n2", Meta: now[:], DMin: 7}, "an address of one byte": {Name: "n2", Meta: now[:], Addr: []byte{1}},
	} {
		if n.PMin, n.PCur, n.PMax = 1, 2, 5; n.Addr == nil {
			n.Addr = []byte{10, 0, 0, 2}
		}
		if d.NotifyAlive(n) == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	n2.PMin, n2.PCur, n2.PMax, n2.Addr = 1, 2, 5, []byte{10, 0, 0, 2}
	if err := d.NotifyAlive(n2); err != nil {
		t.Error(err)
	}
}

// Who has the gossip key but not that of the log is not believed.
func TestGossipKeyAlone(t *testing.T) {
	g, d := lone()
	d.NotifyJoin(&memberlist.Node{Name: "n2", Meta: make([]byte, 16)})
	s := &wire.State{Node: "n2", Incarnation: make([]byte, 16), Counter: 1, Software: "lie"}
	attacker := New(Config{Self: "n2", Key: key, LogKey: key})
	for _, b := range [][]byte{wire.Marshal(s), attacker.encryptState(s), nil} {
		d.NotifyMsg(b)
		d.MergeRemoteState(b, true)
	}
	if m := g.Member("n2"); m.Software != "" {
		t.Errorf("an attacker is believed: %+v", m)
	}
	d.NotifyMsg(g.encryptState(s))
	if m := g.Member("n2"); m.Software != "lie" {
		t.Error("a member is not believed")
	}
}

func FuzzDelegate(f *testing.F) {
	f.Add(wire.Marshal(&wire.State{Node: "n2", Incarnation: make([]byte, 16), Counter: 3, Software: "dsv"}))
	f.Add([]byte{0x3a, 0, 0x3a, 0, 0x42, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		g, d := lone()
		d.NotifyJoin(&memberlist.Node{Name: "n2", Meta: make([]byte, 16)})
		d.NotifyMsg(b)
		d.handleState(b)
		if n := (&memberlist.Node{Name: "n2", Meta: b, Addr: []byte{10, 0, 0, 2}, PMin: 1, PCur: 2, PMax: 5}); d.NotifyAlive(n) == nil {
			d.NotifyUpdate(n)
		}
		if m := g.Member("n2"); len(g.members) != 1 || len(m.Software) > maxSoftware {
			t.Fatal("too much is kept")
		}
	})
}
