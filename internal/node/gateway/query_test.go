package gateway_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Who may only read cannot fill the log: the holders answer. Only an instant that the log's
// clock has not reached asks for a record, one a second for everybody.
func TestQueriesWriteNoLogRecords(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		c.WaitSettled(time.Minute)
		n, ns := c.Nodes[1], path("K").NS
		s := n.Session()
		for name, q := range map[string]struct {
			most int64
			ask  func() error
		}{
			"get":  {0, func() error { _, err := get(n, dsv.ReadOptions{}); return err }},
			"list": {0, func() error { _, err := n.Gateway.Secrets.List(ctx, s, ns, dsv.ListOptions{Limit: 10}); return err }},
			"batch of gets": {0, func() error {
				_, err := n.Gateway.Secrets.Batch(ctx, s, ns, []dsv.Op{{Kind: dsv.OpGet, Key: path("K").Key}}, gateway.Meta{})
				return err
			}},
			"operation": {0, func() error { _, err := n.Gateway.Secrets.Operation(ctx, s, dsv.TxIDOf(0, 0, "n1", nil)); return err }},
			"instant":   {3, func() error { _, err := get(n, dsv.ReadOptions{At: time.Now().Add(time.Hour)}); return err }},
		} {
			before := c.AppendBarrier(0)
			for range 250 {
				time.Sleep(10 * time.Millisecond)
				c.Must(q.ask())
			}
			if got := c.AppendBarrier(0) - before - 1; got > q.most {
				t.Errorf("%s: %d records for 250 questions in 2.5 s", name, got)
			}
		}
	})
}

// The names of a namespace are the newest, though the only other holder that answers has only
// staged the last one; and nobody sees them without the right to list.
func TestListAsksHolders(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "OLD", "v")
		c.CutLog(0)
		c.CutLog(1)
		c.Nodes[2].Applied(0, c.Begin("app", create("NEW", "v")).PrepareAt(1, 2, 3).Commit())
		alone(c)
		list := make(chan dsv.Names)
		go func() {
			l, err := c.Nodes[0].Gateway.Secrets.List(ctx, c.Nodes[0].Session(), path("K").NS, dsv.ListOptions{Limit: 10})
			if err != nil {
				t.Error(err)
			}
			list <- l
		}()
		select {
		case l := <-list:
			t.Errorf("%v before the log told of the new one", l.Names)
		case <-time.After(300 * time.Millisecond):
			c.HealLog(0)
			if l := <-list; len(l.Names) != 2 {
				t.Errorf("%v", l.Names)
			}
		}
	})
}

// A large batch that is staged counts as one transaction: the holder can name it, and the list
// needs no record.
func TestListBesideALargeBatch(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		c.CutLog(1)
		var ops []core.Op
		for i := range dsv.MaxBatchOps {
			ops = append(ops, create(fmt.Sprint("K", i), "v"))
		}
		c.Nodes[0].Applied(0, c.Begin("app", ops...).PrepareAt(1, 2, 3).Commit())
		alone(c)
		before := c.AppendBarrier(0)
		l, err := c.Nodes[0].Gateway.Secrets.List(ctx, c.Nodes[0].Session(), path("K").NS, dsv.ListOptions{Limit: 1000})
		if err != nil || len(l.Names) != dsv.MaxBatchOps {
			t.Errorf("%d names, %v", len(l.Names), err)
		}
		if n := c.AppendBarrier(0) - before - 1; n != 0 {
			t.Errorf("%d records for a list", n)
		}
	})
}

// A holder names no more than so many staged transactions. The reader does not take the others
// for decided.
func TestMoreStagedThanNamed(t *testing.T) {
	long.Only(t)
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		c.CutLog(1)
		for i := range replica.MaxStaged {
			c.Nodes[0].Applied(0, c.Begin("app", update("K", fmt.Sprint(i))).PrepareAt(1, 2, 3).Commit())
		}
		c.CutLog(0)
		c.Nodes[2].Applied(0, c.Begin("app", update("K", "new")).PrepareAt(1, 2, 3).Commit())
		alone(c)
		l := reading(c.Nodes[0], dsv.ReadOptions{})
		l.still(t, 300*time.Millisecond)
		c.HealLog(0)
		together(c)
		l.want(t, "new", replica.MaxStaged+2)
	})
}

// Kafka goes away in the middle of a write. A program still starts with the other secrets of that
// namespace, and is not given the old value of the one whose write may have been acknowledged.
func TestBatchBesideAnUndecidedWrite(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for _, key := range []string{"A", "B", "K"} {
			put(t, n, key, "old")
		}
		c.WaitSettled(time.Minute)
		for i := range 4 {
			c.CutLog(i)
		}
		c.Nodes[4].Applied(0, c.Begin("app", update("K", "new")).PrepareAt(0, 1, 2, 3, 4).Commit())
		c.CutLog(4)
		time.Sleep(time.Minute)
		read := func(keys ...string) (dsv.BatchResult, error) {
			var ops []dsv.Op
			for _, key := range keys {
				ops = append(ops, dsv.Op{Kind: dsv.OpGet, Key: path(key).Key})
			}
			return n.Gateway.Secrets.Batch(ctx, n.Session(), path("K").NS, ops, gateway.Meta{})
		}
		if r, err := read("A", "B"); err != nil || len(r.Found) != 2 || string(r.Found[1].Value.Reveal()) != "old" {
			t.Errorf("the others: %d, %v", len(r.Found), err)
		}
		if _, err := read("A", "K"); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
			t.Errorf("with the one that was written: %v", err)
		}
	})
}
