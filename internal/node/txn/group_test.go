package txn_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/tests/kit/core"
)

// write is a request, and what came of it.
type write struct {
	*txn.Request
	limit time.Duration
	txn.Result
	err  error
	took time.Duration
}

func puts(c *core.Cluster, n int) (all []*write) {
	for i := range n {
		all = append(all, &write{Request: request(c, fmt.Sprint("K", i), "v"), limit: 4 * time.Second})
	}
	return all
}

// together starts the writes at the first node, in order and behind another, so that they have to wait.
func together(c *core.Cluster, writes []*write) {
	c.DelayLog(0, 5*time.Millisecond)
	time.Sleep(50 * time.Millisecond)
	leader := &write{Request: request(c, "LEADER", "v"), limit: 4 * time.Second}
	var wg sync.WaitGroup
	for _, w := range slices.Concat([]*write{leader}, writes) {
		wg.Go(func() {
			began := time.Now()
			w.Result, w.err = run(c.Nodes[0], w.limit, w.Request)
			w.took = time.Since(began)
		})
		synctest.Wait()
	}
	wg.Wait()
}

// wantRecords fails unless all writes have committed, in so many records.
func wantRecords(t *testing.T, want int, writes ...*write) {
	t.Helper()
	records := map[dsv.Position]bool{}
	for i, w := range writes {
		if w.err != nil || w.Status.State != meta.TxCommitted {
			t.Fatalf("write %d: %v, %v", i, w.Status.State, w.err)
		}
		records[w.Position] = true
	}
	if len(records) != want {
		t.Errorf("%d writes took %d records, want %d", len(writes), len(records), want)
	}
}

func TestWaitingWritesShareARecord(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		writes := puts(c, 10)
		for _, w := range writes {
			w.Ops[0].Key = writes[0].Ops[0].Key
		}
		asked := c.PeerRequests.Load()
		together(c, writes)
		wantRecords(t, 1, writes...)
		if n := c.PeerRequests.Load() - asked; n != 2*4 {
			t.Errorf("%d requests between nodes, want two to each other holder", n)
		}
		for i, w := range writes {
			if got := w.Status.Results[0].Version; got != uint64(i+1) {
				t.Errorf("write %d made version %d", i, got)
			}
		}
		c.WaitShards(writes[0].NS, 12)
	})
}

func TestEachWriteOfAGroupHasItsOwnOutcome(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		reader, id := c.Grant("reader", auth.Read, "app")
		warm(t, c, 0)
		w := puts(c, 7)
		w[1].Caller, w[1].Proof.Signer = "token:"+id, c.Signer(reader)
		w[2].Ops[0].Kind = metapb.OpKind_UPDATE
		w[3].limit = time.Millisecond
		w[4].IdempotencyKey = "twice"
		w[5].IdempotencyKey, w[5].Ops = "twice", w[4].Ops
		together(c, w)

		for _, i := range []int{0, 4, 6} {
			wantRecords(t, 1, w[i])
		}
		for i, kind := range map[int]dsv.Kind{1: dsv.KindDenied, 2: dsv.KindNotFound, 3: dsv.KindUnavailable} {
			if dsv.KindOf(w[i].err) != kind {
				t.Errorf("write %d: %v", i, w[i].err)
			}
		}
		if w[3].took != w[3].limit {
			t.Errorf("a write with a deadline of %v took %v", w[3].limit, w[3].took)
		}
		if w[5].Status.DuplicateOf != w[4].Tx {
			t.Errorf("the repeated write: %+v, %v", w[5].Status, w[5].err)
		}
		c.WaitSettled(time.Minute)
		c.WaitShards(w[0].NS, 5)
	})
}

func TestGroupsKeepTheirLimits(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		writes := puts(c, meta.MaxGroupOps+2)
		together(c, writes)
		wantRecords(t, 2, writes...)

		writes = puts(c, 4)
		writes[1].Ops[0].Value = dsv.SecretOf([]byte(strings.Repeat("v", dsv.MaxValue)))
		writes[2].Ops[0].Value = dsv.SecretOf([]byte(strings.Repeat("v", 64<<10)))
		together(c, writes)
		wantRecords(t, 1, writes[0], writes[3])
		wantRecords(t, 3, writes...)
	})
}

func TestGroupHasARecordForEachPartition(t *testing.T) {
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c *core.Cluster) {
		writes := puts(c, 12)
		for i, w := range writes {
			w.NS = core.Path(fmt.Sprint("app", i), "K").NS
		}
		together(c, writes) // The first write to a partition reads its clock.
		together(c, writes)
		wantRecords(t, 2, writes...)
	})
}

func TestGroupWithSilentHolders(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.Cut(0, 4)
		writes := puts(c, 5)
		together(c, writes)
		wantRecords(t, 1, writes...)

		c.Cut(0, 3)
		before := len(c.Commits(0))
		together(c, writes)
		for _, w := range writes {
			want(t, w.err, dsv.KindUnavailable, dsv.CodeWriteQuorum, dsv.PhaseWriting)
			w.InFlight.Wait()
		}
		if n := len(c.Commits(0)) - before; n > 0 {
			t.Errorf("%d COMMITs of writes that had no effect", n)
		}
	})
}

func TestGroupHandsNothingToASilentLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		time.Sleep(300 * time.Millisecond)
		goodBy(t, c, false)
		c.CutLog(0)
		writes := puts(c, 5)
		together(c, writes)
		for _, w := range writes {
			want(t, w.err, dsv.KindUnavailable, dsv.CodeLogUnavailable, dsv.PhaseOrdering)
		}
		for _, n := range c.Nodes {
			if st := n.Rep.Inspector.Stats(); st.StagedBytes > 0 {
				t.Errorf("%s: %d staged bytes after the answers", n.ID, st.StagedBytes)
			}
		}
	})
}

// The holders wait for settings that one caller's gateway claims to know.
func TestSlowWriteHoldsNoOtherBack(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		w := puts(c, 3)
		w[0].Proof.Revision = 1000
		together(c, w)
		want(t, w[0].err, dsv.KindUnavailable, dsv.CodeWriteQuorum, dsv.PhaseWriting)
		for _, other := range w[1:] {
			if other.err != nil || other.took > 100*time.Millisecond {
				t.Errorf("%v after %v", other.err, other.took)
			}
		}
	})
}

// One holder is silent, so the writes need another that takes them only alone: it has not read of their token yet.
func TestGroupActsOnTheAnswerToAResentPrepare(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.Cut(0, 4)
		c.DelayLog(3, 150*time.Millisecond)
		c.Grant("new", auth.Read, "app")
		time.Sleep(20 * time.Millisecond)
		writes := puts(c, 3)
		for _, w := range writes {
			w.Proof.Revision = c.Nodes[0].Rep.Partitions.Tokens().Revision()
		}
		together(c, writes)
		for _, w := range writes {
			if w.err != nil || w.took < 50*time.Millisecond || w.took > 400*time.Millisecond {
				t.Errorf("%v after %v, want success once the holder has the token", w.err, w.took)
			}
		}
	})
}

func TestCallerWhoLeavesTheQueuePreparesNothing(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		w := puts(c, 1)
		w[0].limit = time.Millisecond
		asked := c.PeerRequests.Load()
		together(c, w)
		want(t, w[0].err, dsv.KindUnavailable, dsv.CodeWriteQuorum, dsv.PhaseWriting)
		if n := c.PeerRequests.Load() - asked; n != 4 {
			t.Errorf("%d requests between nodes, want only those of the write before", n)
		}
	})
}

func TestGroupTrimsItsOwnVersions(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		first := request(c, "K", "v")
		first.Ops[0].Options = &metapb.OpOptions{Metadata: &metapb.MetadataChange{MaxVersions: new(uint32(2)), MayDestroy: true}}
		_, err := run(c.Nodes[0], time.Second, first)
		c.Must(err)
		writes := puts(c, 10)
		for _, w := range writes {
			w.Ops[0].Key = first.Ops[0].Key
		}
		c.Cut(0, 4) // This holder gets its shards after the record.
		together(c, writes)
		wantRecords(t, 1, writes...)
		c.Heal(0, 4)
		c.WaitSettled(time.Minute)
		c.WaitShards(first.NS, 2+2) // The other two are of warm and together.
	})
}

func TestLoneWriteWaitsForNobody(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		const delay = 20 * time.Millisecond
		c.DelayLog(0, delay)
		for range 5 {
			var wg sync.WaitGroup
			asked := c.PeerRequests.Load()
			wg.Go(func() { _, _ = run(c.Nodes[0], time.Second, request(c, "K", "v")) })
			synctest.Wait()
			if n := c.PeerRequests.Load() - asked; n != 4 {
				t.Errorf("%d holders were asked before any time had passed", n)
			}
			wg.Wait()
		}
	})
}
