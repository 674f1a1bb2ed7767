package rebuild

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// n2 and n3 lag. n1 is hostile: it reports their true snapshot, and a log number that no CONFIG bears out.
func TestAFalseLogNumberDoesNotDefeatTrust(t *testing.T) {
	for _, lie := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "PASSWORD")
			_, err := a.Nodes[3].Put(k, "leaked")
			a.Must(err)
			time.Sleep(2 * time.Second)
			a.CutLog(1)
			a.CutLog(2)
			a.snap(0)
			a.Append(0, &metapb.Record{Version: 1, Body: &metapb.Record_Chunk{Chunk: &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte("x"), Value: make([]byte, 256<<10)}}}}})
			_, err = a.Nodes[3].Put(k, "rotated")
			a.Must(err)
			time.Sleep(200 * time.Millisecond)
			nodes := a.stopAll()
			nodes[0] = a.node(0, nil)
			nodes[0].Generation += lie
			a.Must(a.tool.checkSameLog(a.tool.answered(nodes)))
			a.tool.trust = []string{"n2", "n3", "n4", "n5"}
			got := a.taken(nodes, true)
			if strings.HasPrefix(got, "refused") {
				a.tool.trust = []string{"n2", "n3"} // as it advises
			}
			a.rebuild(nodes)
			if v := a.read(3, k); v != "rotated" {
				t.Errorf("lie %d: n4 reads %q. With all honest nodes in --trust: %s", lie, v, got)
			}
		})
	}
}

// n2, n3 and n4 have applied K2. n5 only makes the snapshot unproven. docs/runbooks/log-lost.md#if-the-command-refuses: --trust
// refuses if k others would lose their changes.
func TestTrustDropsNoWritesOfKNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		a.tool.trust = []string{"n1"}
		nodes := a.honest(0, 1, 2, 3, 4)
		nodes[4] = a.node(4, a.dropTail())
		if got := a.taken(nodes, true); got == "n1" {
			t.Errorf("it takes %s, and says:\n%s", got, a.said)
		}
	})
}

// The same lie in the control topic, which has no tail to break: a revocation that two trusted nodes have must stay.
func TestAFalseLogNumberRevivesNoToken(t *testing.T) {
	for _, lie := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			a := newApart(t)
			time.Sleep(2 * time.Second)
			a.CutLog(1)
			a.CutLog(2)
			a.snap(0)
			s := auth.Revocation(auth.NewToken().ID)
			auth.SignAs(auth.Operator, a.Operator, auth.SigningScope(s, a.Config().Scope()), s)
			a.Append(commitlog.Control, &metapb.Record{Version: 1, Body: &metapb.Record_Setting{Setting: s}})
			time.Sleep(time.Second)
			nodes := a.stopAll()
			nodes[0] = a.node(0, nil)
			nodes[0].Generation += lie
			a.tool.trust = []string{"n2", "n3", "n4", "n5"}
			_, from, _, err := a.tool.chooseSnapshots(t.Context(), nodes, true)
			if err != nil || ids(from[1]) != "n4, n5" {
				t.Errorf("lie %d: %v", lie, err)
			}
		})
	}
}

// Kafka loses a write that n1 and n2 have read. n5 reads on through some barriers, and n3 and n4 still have the shards.
// The operator names all nodes, as advised. n5 is the furthest, but has no change that the others lack.
func TestTrustInAllKeepsAWriteBesideBarriers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
		_, err := a.Nodes[0].Put(k, "old")
		a.Must(err)
		time.Sleep(time.Second)
		for i := 2; i < 5; i++ {
			a.CutLog(i)
		}
		a.RollBackLog(func() {
			a.Eventually(time.Minute, func() error { _, err := a.Nodes[0].Put(k, "acknowledged"); return err })
			time.Sleep(time.Second)
		})
		time.Sleep(10 * time.Second)
		a.ResetLog(4)
		a.HealLog(4)
		time.Sleep(time.Minute)
		before := reportsOf(a.Cluster)
		for i, n := range a.Nodes {
			n.Stop()
			n.Reopen()
			a.HealLog(i)
		}
		nodes := a.reports()
		for i, n := range nodes {
			n.Damaged = before[i].Damaged
		}
		a.tool.trust = []string{"n1", "n2", "n3", "n4", "n5"}
		if got := a.taken(nodes, false); got != "n1, n2" {
			t.Error(got)
			a.tool.trust = []string{"n1", "n2"}
		}
		a.rebuild(nodes)
		if got := a.read(3, k); got != "acknowledged" {
			t.Errorf("n4 reads %q; the tool said:\n%s", got, a.said)
		}
	})
}
