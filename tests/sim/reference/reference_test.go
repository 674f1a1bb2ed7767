package reference

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

var seeds = flag.Uint64("seeds", 2, "random logs of 1,000 records")

func agree(t *testing.T, records []commitlog.Record) Agreed {
	t.Helper()
	agreed, err := Compare(records)
	if err != nil {
		t.Fatal(err)
	}
	return agreed
}

// mustHaveSeen fails a test whose logs never got anywhere.
func mustHaveSeen(t *testing.T, seen map[string]int, all ...any) {
	t.Helper()
	t.Log(seen)
	for _, want := range all {
		if seen[fmt.Sprint(want)] == 0 {
			t.Errorf("never seen: %v", want)
		}
	}
}

func TestRandomLogs(t *testing.T) {
	long.Slow(t)
	seen := map[string]int{}
	for seed := range *seeds {
		a := newAuthor(seed)
		a.write(1000)
		agreed, err := Compare(a.log)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for what, n := range agreed.Seen {
			seen[what] += n
		}
	}
	mustHaveSeen(t, seen, "JOIN", "CONFIG", create, update, put, remove, undelete, destroy, keep,
		dsv.CodeExists, dsv.CodeNotFound, dsv.CodeVersionMismatch, dsv.CodeDestroyed, dsv.CodeIdempotencyReuse, meta.CodeDuplicate, meta.CodeOvertaken,
		meta.VoidUnreadable, meta.VoidVersion, meta.VoidKind, meta.VoidUnconfigured, meta.VoidEpoch, meta.VoidConfigured, meta.VoidRank,
		meta.VoidMalformed, meta.VoidPartition, meta.VoidPreimage, meta.VoidLate, meta.VoidSeen, meta.VoidAcks, meta.VoidMember,
		meta.VoidNumber, meta.VoidSignature, meta.VoidDoubleKey, meta.VoidOps, meta.VoidDigests)
}

// Outcomes are forgotten while their idempotency keys are used again. More than 64 end at once.
func TestADayLater(t *testing.T) {
	long.Only(t)
	a := newAuthor(1)
	a.write(100)
	for range 300 {
		a.commit(a.prepare())
	}
	var ends int64
	for id := range a.m.outcomes {
		ends = max(ends, id.T0+day)
	}
	a.wait(ends - 40*second - a.m.head.EUs)
	for a.m.head.EUs < ends+5*second {
		a.write(10)
	}
	for id := range a.m.outcomes {
		if id.T0 <= ends-day {
			t.Fatalf("%v is still there", id)
		}
	}
	agree(t, a.log)
}

func TestUndeletesHaveAnEnd(t *testing.T) {
	long.Only(t)
	a := newAuthor(1)
	for _, node := range a.config.Members {
		for a.m.stores[string(node)] == nil {
			a.join(node)
		}
	}
	for range 3000 { // some are spoiled
		op := &metapb.Op{Key: "K", Kind: undelete}
		if s := a.m.secret("a", "K"); s.last() == 0 {
			op = a.operation("a", "K")
		} else if s.live() > 0 {
			op.Kind = remove
		}
		a.commit(&metapb.Prepare{Namespace: "a", Ops: []*metapb.Op{op}})
	}
	mustHaveSeen(t, agree(t, a.log).Seen, dsv.CodeTooManyUndeletes)
}

// The log of a cluster whose nodes write at once, crash, lose their disks and are replaced: the
// reference has the digest that all of them have.
func TestLogOfACluster(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 6, NonMembers: 1, Partitions: 2, Repair: true})
		for round, event := range []func(){
			func() { c.Nodes[3].Crash(); c.Nodes[3].Start(); c.Nodes[3].Ready() },
			func() { c.Nodes[4].Wipe(); c.Nodes[4].Start(); c.Nodes[4].Ready() },
			func() { c.ActivateConfig(c.ConfigWithMember(c.Nodes[5]), 0, 1, commitlog.Control) },
			func() { time.Sleep(20 * time.Second) },
		} {
			var writers sync.WaitGroup
			for i, n := range c.Nodes[:3] {
				writers.Go(func() { writeAtRandom(t, n, rand.New(rand.NewPCG(uint64(round), uint64(i)))) })
			}
			time.Sleep(20 * time.Millisecond)
			event()
			writers.Wait()
		}
		seen := map[string]int{}
		for p := range dsv.Partition(2) {
			c.Eventually(time.Minute, func() (err error) { // nodes may still append
				agreed := agree(t, c.Records(p))
				for _, n := range c.Nodes[:5] {
					n.View(func(tx store.Txn) error {
						head, unread := meta.ReadHead(tx, p)
						if head.Digest != agreed.Digest {
							err = fmt.Errorf("%s has another digest at %d of partition %d", n.ID, head.Offset, p)
						}
						return unread
					})
				}
				for what, n := range agreed.Seen {
					seen[what] += n
				}
				return err
			})
		}
		mustHaveSeen(t, seen, "JOIN", "CONFIG", put, remove, destroy)
	})
}

// writeAtRandom does not look at the answers: many are refusals.
func writeAtRandom(t *testing.T, n *core.Node, r *rand.Rand) {
	kinds := []dsv.OpKind{dsv.OpCreate, dsv.OpUpdate, dsv.OpPut, dsv.OpPut, dsv.OpDelete, dsv.OpUndelete, dsv.OpDestroy}
	for range 25 {
		path := core.Path(fmt.Sprint("app", r.IntN(4)), "K")
		op := dsv.Op{Kind: kinds[r.IntN(len(kinds))], Key: path.Key}
		if op.All = op.Kind == dsv.OpDestroy; op.HasValue() {
			op.Value = dsv.SecretOf(fmt.Append(nil, r.IntN(2)))
		}
		_, _ = n.Gateway.Secrets.Write(t.Context(), n.Session(), path.NS, op, gateway.Meta{IdempotencyKey: fmt.Sprint(r.IntN(200))})
		time.Sleep(time.Duration(r.IntN(3)) * time.Millisecond)
	}
}
