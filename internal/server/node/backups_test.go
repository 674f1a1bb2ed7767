package node

import (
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
	conf.Owners = append(conf.Owners, conf.Members[:3])
	l := new(backupLedger)
	for _, damaged := range []string{"{", `{"nodes":7}`, "\x00"} {
		if l.init([]byte(damaged)) == nil {
			t.Errorf("%q is taken", damaged)
		}
	}
	backUp := func(why string, node dsv.NodeID, at, want int64) {
		t.Helper()
		l.note(node, storedBackup{Micros: at, Era: recovery.Era(conf)})
		if got := max(l.summary(conf).Restorable.UnixMicro(), 0); got != want {
			t.Errorf("%s: the set is from %d, want %d", why, got, want)
		}
		text, _ := l.text()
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
	backUp("the new log has a set", "n2", 50, 40)
}
