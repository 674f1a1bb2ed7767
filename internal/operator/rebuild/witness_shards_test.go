package rebuild

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
)

// n3 is off. A secret is written again and its old version destroyed, and Kafka loses both when only n1 and n2 have
// read them. n4 and n5 go on, and drop the new shards. n3 is a witness of both snapshots, but it never had a new shard.
func TestAWitnessIsNoShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
		n1 := a.Nodes[0]
		_, err := n1.Put(k, "old")
		a.Must(err)
		time.Sleep(5 * time.Second)
		a.Nodes[2].Stop()
		a.CutLog(3)
		a.CutLog(4)
		a.RollBackLog(func() {
			a.Eventually(time.Minute, func() error { _, err := n1.Put(k, "new"); return err })
			_, err := n1.Gateway.Secrets.Write(t.Context(), n1.Session(), k.NS, dsv.Op{Kind: dsv.OpDestroy, Key: k.Key, Versions: []uint64{1}}, gateway.Meta{})
			a.Must(err)
			time.Sleep(time.Second)
		})
		a.goOn(3, 4)
		nodes := afterRestart(a, 2)
		a.tool.trust = []string{"n1", "n2"}
		if got := a.taken(nodes, false); strings.HasPrefix(got, "refused") && strings.Contains(got, "shards") {
			a.tool.trust = []string{"n4"}
		} else {
			t.Errorf("with --trust n1,n2 it takes %s, and says:\n%s", got, a.said)
		}
		a.rebuild(nodes)
		n4 := a.Nodes[3]
		_, err = n4.Gateway.Secrets.Get(t.Context(), n4.Session(), k, dsv.ReadOptions{Version: 1})
		if got := a.read(3, k); got != "old" {
			t.Errorf("n4 reads %q, and version 1: %v", got, err)
		}
	})
}

// n3 is dead for good. Kafka loses a write that only n1 and n2 have read, and is lost itself later.
func TestASilentNodeIsNoShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := cutShort(t)
		for _, n := range a.Nodes {
			n.Stop()
			n.Reopen()
		}
		nodes := a.reports()
		nodes[2].err = recovery.ErrStoreNotOpen
		a.tool.trust = []string{"n1", "n2"}
		if got := a.taken(nodes, false); !strings.Contains(got, "shards") || !strings.Contains(a.said.String(), "app:K") {
			t.Errorf("%s; it says:\n%s", got, a.said)
		}
	})
}

// n1, n2 and n3 have read a write whose shard never came to n3. Kafka loses it, and n4 and n5 go on and drop theirs.
func TestAMissingShardDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
		_, err := a.Nodes[0].Put(k, "old")
		a.Must(err)
		time.Sleep(5 * time.Second)
		a.Cut(0, 2)
		a.CutLog(3)
		a.CutLog(4)
		a.RollBackLog(func() {
			a.Eventually(time.Minute, func() error { _, err := a.Nodes[0].Put(k, "new"); return err })
			time.Sleep(5 * time.Second)
			for _, n := range a.Nodes[:3] { // with the broker's machine
				n.Stop()
			}
		})
		a.Heal(0, 2)
		for i := 3; i < 5; i++ {
			a.ResetLog(i)
			a.HealLog(i)
		}
		time.Sleep(time.Minute)
		for _, n := range a.Nodes {
			n.Stop()
			n.Reopen()
		}
		nodes := a.reports()
		for _, n := range nodes[:3] {
			n.Damaged = []int{0}
		}
		a.rebuild(nodes)
		if got := a.read(3, k); strings.HasPrefix(got, "error") && !strings.Contains(a.said.String(), "app:K") {
			t.Errorf("n4 reads %q; the tool said:\n%s", got, a.said)
		}
	})
}
