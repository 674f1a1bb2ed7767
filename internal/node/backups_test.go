package node

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
)

func TestLedgerFindsTheNewestSetThatCanBeRestored(t *testing.T) {
	var conf meta.Config
	conf.Q = dsv.Quorum{N: 3, K: 2, W: 3}
	conf.Members = []dsv.NodeID{"n1", "n2", "n3", "added"}
	conf.Holders = append(conf.Holders, conf.Members[:3])
	l := new(backupLedger)
	for _, damaged := range []string{"{", `{"nodes":7}`, "\x00"} {
		if l.init([]byte(damaged)) == nil {
			t.Errorf("%q is taken", damaged)
		}
	}
	backUp := func(why string, node dsv.NodeID, at, want int64) {
		t.Helper()
		l.add(node, storedBackup{Micros: at, MembershipHash: recovery.MembershipHash(conf)})
		if got := max(l.summary(conf).Restorable.UnixMicro(), 0); got != want {
			t.Errorf("%s: the set is from %d, want %d", why, got, want)
		}
		text, _ := l.marshal()
		l = new(backupLedger) // The node restarts.
		if err := l.init(text); err != nil {
			t.Fatal(err)
		}
	}
	backUp("one is no set", "n1", 10, 0)
	backUp("a node without shards does not count", "added", 15, 0)
	backUp("nor does a date in the future", "n3", time.Now().Add(time.Hour).UnixMicro(), 0)
	backUp("a set is as old as its oldest", "n2", 20, 10)
	backUp("the newest k count", "n3", 30, 20)
	backUp("a node that has forgotten changes nothing", "n3", 0, 20)
	conf.Generation++
	backUp("two logs do not mix", "n1", 40, 20)
	if !l.summary(conf).OtherMembers {
		t.Error("the set of the old log passes for one of the new")
	}
	backUp("the new log has a set", "n2", 50, 40)

	conf.Members = []dsv.NodeID{"n1", "n6", "n3"}
	conf.Holders[0] = conf.Members
	warns := func() bool {
		b := l.summary(conf)
		b.MaxAge = time.Since(b.Restorable) + time.Hour
		return b.Problem() != nil
	}
	backUp("n2 is replaced by a node without a job", "n1", 60, 40)
	if !warns() {
		t.Error("the backup of a replaced node counts without a warning")
	}
	backUp("the new node gets a job", "n6", 70, 60)
	if warns() {
		t.Error("a set of the present members gets a warning")
	}
}

func TestAJobWithoutGoodRunsIsFailing(t *testing.T) {
	var s backupSchedule
	now := time.Now()
	installed := now
	exists := true
	after := func(why string, wait time.Duration, want bool) {
		t.Helper()
		now = now.Add(wait)
		if got := !s.failingSince(now, func() (time.Time, bool) { return installed, exists }).IsZero(); got != want {
			t.Errorf("%s: failing is %v", why, got)
		}
	}
	after("the node has just started", 0, false)
	after("the job never asks", maxJobSilence, true)
	s.admit(now, false, true)
	after("nothing was due", maxJobSilence-time.Minute, false)
	s.admit(now, true, true)
	after("a due backup did not come", time.Minute, true)
	s.admit(now, true, false)
	after("it waits for the node's shards", time.Minute, false)
	installed = now.Add(maxJobSilence)
	after("it was just installed", maxJobSilence, false)
	exists = false
	after("there is none", day, false)
}

func TestLedgerKnowsWhichPrefixesNoSetHas(t *testing.T) {
	conf := meta.Config{Q: dsv.Quorum{N: 3, K: 2, W: 3}, Members: []dsv.NodeID{"n1", "n2", "n3"}, Protected: dsv.Protected{"bank"}}
	conf.Holders = append(conf.Holders, conf.Members)
	var text []byte
	backUp := func(why string, node dsv.NodeID, at int64, protection uint64, want ...string) {
		t.Helper()
		l := new(backupLedger) // The node has restarted.
		if err := l.init(text); err != nil {
			t.Fatal(err)
		}
		l.add(node, storedBackup{Micros: at, MembershipHash: recovery.MembershipHash(conf), ProtectionHash: protection})
		if got := l.summary(conf).Unprotected; !slices.Equal(got, want) {
			t.Errorf("%s: the set lacks %v, want %v", why, got, want)
		}
		text, _ = l.marshal()
	}
	backUp("one is no set", "n1", 10, 0, "bank")
	backUp("those of release 0.4 raise no false alarm", "n2", 20, 0)
	before := recovery.ProtectionHash(conf)
	conf.Protected = conf.Protected.With("pay")
	backUp("but they lack a later prefix", "n2", 20, 0, "pay")
	backUp("one new backup is not enough", "n1", 30, recovery.ProtectionHash(conf), "pay")
	backUp("nor is that of a node that lags", "n3", 40, before, "pay")
	backUp("a new set has it", "n2", 50, recovery.ProtectionHash(conf))
}

func TestASetCountsOnlyWhileItsFilesCanBeRead(t *testing.T) {
	conf := meta.Config{Q: dsv.Quorum{N: 3, K: 2, W: 3}, Members: []dsv.NodeID{"n1", "n2", "n3"}}
	conf.Holders = append(conf.Holders, conf.Members)
	l := new(backupLedger)
	_ = l.init(nil)
	taken := time.Now().Truncate(time.Second)
	backup := storedBackup{Micros: taken.UnixMicro(), MembershipHash: recovery.MembershipHash(conf)}
	for _, node := range conf.Members {
		l.add(node, backup)
	}
	want := func(when string, lost int, hasSet bool) {
		t.Helper()
		if b := l.summary(conf); len(b.Lost) != lost || b.Restorable.Equal(taken) != hasSet {
			t.Errorf("%s: %+v", when, b)
		}
	}
	want("at first", 0, true)
	l.add("n2", storedBackup{Micros: backup.Micros, Lost: true})
	want("another node reports a loss", 1, true)
	l.checkAgainst("n1", recovery.Place{})
	want("the own job finds nothing", 2, false)
	l.checkAgainst("n1", recovery.Place{Newest: taken, Stamp: "s"})
	want("it sees a file again", 2, false)
	l.checkAgainst("n1", recovery.Place{Newest: taken, Stamp: "s", Verified: true})
	want("it has verified that", 1, true)
	l.add("n2", backup)
	want("the other node has found its backup", 0, true)
	l.checkAgainst("n1", recovery.Place{})
	l.checkAgainst("n1", recovery.Place{Newest: taken})
	want("a job of release 0.6 has found its file", 0, true)
}
