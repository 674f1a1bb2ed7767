package rebuild

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

func writeOp(n *core.Node, t *testing.T, k dsv.Path, kind dsv.OpKind, v ...uint64) error {
	_, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), k.NS, dsv.Op{Kind: kind, Key: k.Key, Versions: v}, gateway.Meta{})
	return err
}

// afterRestart stops the nodes but for one that is off (-1: none), and returns their reports with the damage that they
// had noticed.
func afterRestart(a *apart, off int) []*reported {
	var dam [5]bool
	for i, n := range a.Nodes {
		if i != off {
			dam[i] = n.Rep.Partitions.StopOf(0).Reason == state.RecordsLost
			n.Stop()
		}
		n.Reopen()
		a.HealLog(i)
	}
	nodes := a.reports()
	for i, n := range nodes {
		if dam[i] {
			n.Damaged = []int{0}
		}
	}
	return nodes
}

// TestAWitnessIsNoShard, and the secret is then deleted (not destroyed).
func TestADeletedSecretNeedsShards(t *testing.T) {
	long.Only(t)
	for _, trust := range [][]string{{"n4"}, nil, {"n1", "n2", "n3", "n4", "n5"}} {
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
				a.Must(writeOp(n1, t, k, dsv.OpDestroy, 1))
				a.Must(writeOp(n1, t, k, dsv.OpDelete))
				time.Sleep(time.Second)
			})
			a.goOn(3, 4)
			nodes := afterRestart(a, 2)
			a.tool.trust = trust
			got := a.taken(nodes, false)
			if len(trust) != 1 {
				if !strings.HasPrefix(got, "refused") || !strings.Contains(got, "--trust") {
					t.Errorf("with --trust %v it takes %s, and says:\n%s", trust, got, a.said)
				}
				return
			}
			a.rebuild(nodes)
			if v := a.read(3, k); v != "old" {
				t.Errorf("n4 reads %q", v)
			}
		})
	}
}

// Kafka loses records twice.
func TestThreeForksHaveAWayOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApartWith(t, core.Options{Disk: true})
		put := func(i int, k string) {
			a.Eventually(time.Minute, func() error { _, err := a.Nodes[i].Put(core.Path("app", k), "v"); return err })
			time.Sleep(300 * time.Millisecond)
		}
		put(0, "OLD")
		time.Sleep(5 * time.Second)
		a.CutLog(2)
		a.CutLog(3)
		a.CutLog(4)
		a.RollBackLog(func() { put(0, "A"); a.CutLog(0); a.CutLog(1) })
		a.RollBackLog(func() {
			for i := 2; i < 4; i++ {
				a.ResetLog(i)
				a.HealLog(i)
			}
			time.Sleep(2 * time.Second)
			put(2, "B")
			a.CutLog(2)
			a.CutLog(3)
		})
		a.ResetLog(4)
		a.HealLog(4)
		time.Sleep(2 * time.Second)
		put(4, "C")
		nodes := afterRestart(a, -1)
		for m := range 32 {
			a.tool.trust = nil
			for i := range 5 {
				if m>>i&1 == 1 {
					a.tool.trust = append(a.tool.trust, fmt.Sprint("n", i+1))
				}
			}
			got := a.taken(nodes, true)
			if !strings.HasPrefix(got, "refused") {
				return
			}
		}
		t.Error("all 32 sets of --trust are refused, with --newest")
	})
}

// Backups of n1, n2, n3 at one snapshot; n3 misses a shard. n4's is older.
func TestARestoreNamesAMissingShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApart(t), core.Path("app", "K")
		_, err := a.Nodes[0].Put(k, "old")
		a.Must(err)
		time.Sleep(5 * time.Second)
		a.snap(3)
		for _, i := range []int{0, 1, 3, 4} {
			a.Cut(i, 2)
		}
		a.Eventually(time.Minute, func() error { _, err := a.Nodes[0].Put(k, "new"); return err })
		a.Must(writeOp(a.Nodes[0], t, k, dsv.OpDestroy, 1))
		time.Sleep(5 * time.Second)
		for i := range 3 {
			a.snap(i)
		}
		nodes := a.honest(0, 1, 2, 3)
		for _, n := range nodes[:4] {
			n.Restored = true
		}
		_, _, err = a.tool.backupSnapshots(t.Context(), nodes[:4], false)
		if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(a.said.String(), "a version of app:K") {
			t.Errorf("it says:\n%s", a.said)
		}
	})
}

// A node lists its shards over its real connection, without their bytes.
func TestListOfShards(t *testing.T) {
	var as recovery.Client
	var none, many []*metapb.Chunk
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		as = recovery.Client{Cluster: c.Config().ClusterID, Author: auth.Operator, Key: append([]byte(nil), c.Operator...)}
		time.Sleep(time.Second)
		none = rowsOf(c.Nodes[0])
		for i := range 30 {
			size := 10
			if i%6 == 0 {
				size = dsv.MaxValue
			}
			_, err := c.Nodes[0].Put(core.Path("app", fmt.Sprint("K", i)), strings.Repeat("x", size))
			c.Must(err)
		}
		time.Sleep(time.Second)
		many = rowsOf(c.Nodes[0])
	})
	for want, rows := range map[int][]*metapb.Chunk{0: none, 30: many} {
		n, got := restarted(t, as, rows), 0
		err := n.source.Rows(t.Context(), recovery.Shards, 0, func(p *metapb.Chunk) error {
			for _, r := range p.Rows {
				if got++; len(r.Value) > 0 {
					t.Error("a shard is sent")
				}
			}
			return nil
		})
		if err != nil || got != want {
			t.Errorf("%d of %d shards are listed: %v", got, want, err)
		}
	}
}
