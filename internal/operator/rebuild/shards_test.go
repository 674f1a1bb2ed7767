package rebuild

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Kafka loses a write that n1, n2 and n5 have read. n5 never got its shard (w = 4). n3 and n4 go on and drop theirs.
func TestAMissingShardAtANodeThatWentNoFurther(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
		n1 := a.Nodes[0]
		_, err := n1.Put(k, "old")
		a.Must(err)
		time.Sleep(5 * time.Second)
		a.Cut(0, 4)
		a.CutLog(2)
		a.CutLog(3)
		a.RollBackLog(func() {
			a.Eventually(time.Minute, func() error { _, err := n1.Put(k, "new"); return err })
			time.Sleep(time.Second)
		})
		time.Sleep(10 * time.Second)
		a.Heal(0, 4)
		for i := 2; i < 4; i++ {
			a.ResetLog(i)
			a.HealLog(i)
		}
		time.Sleep(time.Minute)
		nodes := afterRestart(a, -1)
		got := a.taken(nodes, false)
		said := a.said.String()
		a.rebuild(nodes)
		time.Sleep(5 * time.Minute)
		n4 := a.Nodes[3]
		_, err = n4.Gateway.Secrets.Get(t.Context(), n4.Session(), k, dsv.ReadOptions{Version: 1})
		if v := a.read(3, k); strings.HasPrefix(v, "error") && !strings.HasPrefix(got, "refused") {
			t.Errorf("without flags it takes %s and says %q; then: %s; version 1: %v", got, said, v, err)
		}
	})
}

// A rotation (write, destroy version 1) that only n1 and n5 read before Kafka loses it. n5 never got the new shard.
// n2 lags. n3 and n4 go on. Version 1 still has three shards, at n2, n3 and n4. Trusting n3 is the control.
func TestTrustDoesNotDestroyTheLastValue(t *testing.T) {
	long.Only(t)
	for _, trust := range []string{"n3", "n1"} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
			n1 := a.Nodes[0]
			_, err := n1.Put(k, "old")
			a.Must(err)
			time.Sleep(5 * time.Second)
			a.Cut(0, 4)
			for i := 1; i < 4; i++ {
				a.CutLog(i)
			}
			a.RollBackLog(func() {
				a.Eventually(time.Minute, func() error { _, err := n1.Put(k, "new"); return err })
				_, err := n1.Gateway.Secrets.Write(t.Context(), n1.Session(), k.NS, dsv.Op{Kind: dsv.OpDestroy, Key: k.Key, Versions: []uint64{1}}, gateway.Meta{})
				a.Must(err)
				time.Sleep(time.Second)
			})
			time.Sleep(10 * time.Second)
			a.Heal(0, 4)
			for i := 2; i < 4; i++ {
				a.ResetLog(i)
				a.HealLog(i)
			}
			time.Sleep(time.Minute)
			nodes := afterRestart(a, -1)
			t.Log("unasked:", a.taken(nodes, false))
			a.tool.trust = []string{trust}
			got := a.taken(nodes, false)
			said := a.said.String()
			a.rebuild(nodes)
			time.Sleep(5 * time.Minute)
			n4 := a.Nodes[3]
			_, err = n4.Gateway.Secrets.Get(t.Context(), n4.Session(), k, dsv.ReadOptions{Version: 1})
			v := a.read(3, k)
			t.Logf("--trust %s: takes %s, says %q; reads %s; version 1: %v", trust, got, said, v, err)
			if strings.HasPrefix(v, "error") && !strings.HasPrefix(got, "refused") {
				t.Errorf("--trust %s: no value is left, and the tool has not warned", trust)
			}
		})
	}
}

// TestAWitnessIsNoShard, but n3 misses only the write, and stages the destroy. That is no shard.
func TestAStagedDestroyIsNoShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
		n1 := a.Nodes[0]
		_, err := n1.Put(k, "old")
		a.Must(err)
		time.Sleep(5 * time.Second)
		a.CutLog(2)
		a.CutLog(3)
		a.CutLog(4)
		a.Cut(0, 2)
		a.RollBackLog(func() {
			a.Eventually(time.Minute, func() error { _, err := n1.Put(k, "new"); return err })
			time.Sleep(200 * time.Millisecond)
			n2 := a.Nodes[1]
			_, err := n2.Gateway.Secrets.Write(t.Context(), n2.Session(), k.NS, dsv.Op{Kind: dsv.OpDestroy, Key: k.Key, Versions: []uint64{1}}, gateway.Meta{})
			a.Must(err)
			time.Sleep(time.Second)
		})
		a.goOn(3, 4)
		nodes := afterRestart(a, -1)
		a.Heal(0, 2)
		a.tool.trust = []string{"n1", "n2"}
		got := a.taken(nodes, false)
		said := a.said.String()
		if strings.HasPrefix(got, "refused") {
			t.Log(got)
			return
		}
		a.rebuild(nodes)
		time.Sleep(5 * time.Minute)
		n4 := a.Nodes[3]
		_, err = n4.Gateway.Secrets.Get(t.Context(), n4.Session(), k, dsv.ReadOptions{Version: 1})
		if v := a.read(3, k); strings.HasPrefix(v, "error") {
			t.Errorf("takes %s, says %q; reads %s; version 1: %v", got, said, v, err)
		}
	})
}
