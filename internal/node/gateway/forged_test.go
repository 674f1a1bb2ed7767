package gateway_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/tests/kit/core"
)

// interceptCommits has n5, with its own keys and the log key only, take the next COMMITs of n1. The function that
// it returns commits the first of them.
func interceptCommits(c *core.Cluster, times int) (play func()) {
	n5 := c.Nodes[4]
	own, from := n5.Keys(), c.AppendBarrier(0)
	c.CutLog(4) // its honest code would stop at the JOIN
	c.DelayLog(0, 2*time.Millisecond)
	prepares := 0
	n5.AlterResponse.Set(func(kind byte, b []byte) []byte {
		if kind == 1 {
			if prepares++; prepares <= times {
				c.ReplaceStore(n5)
			}
		}
		return b
	})
	l := c.OpenLog("spy", dsv.NewIncarnation())
	c.Must(l.Start(nil))
	var first *metapb.Record
	done := make(chan struct{})
	go func() {
		defer close(done)
		seen := map[string]bool{}
		ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
		defer cancel()
		for len(seen) < times {
			b, err := l.Poll(ctx)
			if err != nil {
				return
			}
			for _, r := range b.Records {
				m := meta.Decode(r.Body)
				k := m.GetCommit()
				if k == nil || r.Offset <= from || seen[string(k.Preimage)] || len(seen) == times {
					continue
				}
				seen[string(k.Preimage)] = true
				if first == nil {
					first = m
				}
				p := meta.DecodePrepare(k.Prepare).Msg
				p.Epoch = 99
				other, _ := proto.Marshal(p)
				c.AppendAs(c.OpenLog("forger", r.Incarnation), 0, &metapb.Record{Body: &metapb.Record_Commit{Commit: &metapb.Commit{Prepare: other, Preimage: k.Preimage}}})
				c.Nodes[1].Applied(0, r.Offset)
				if len(seen) == times {
					time.Sleep(20 * time.Millisecond)
				}
				c.ReplaceStore(n5, func(s *proof.Store) { *s = own })
			}
		}
	}()
	return func() {
		<-done
		at := c.Append(0, first)
		c.Nodes[1].Applied(0, at)
		st := c.WaitOutcome(1, meta.DecodePrepare(first.GetCommit().Prepare).Tx)
		c.T.Logf("from %d, played at %d: %v %s at %d", from, at, st.State, st.Code, st.DecidedOffset)
	}
}

// A hostile holder voids a COMMIT, and forges another that is void for its epoch. If the gateway started
// over for that, the holder could commit the first one later.
func TestForgedVoid(t *testing.T) {
	for _, name := range []string{"refused", "revive", "destroy"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				ctx, n, path := context.Background(), c.Nodes[0], core.Path("app", "K")
				_, err := n.Put(path, "first")
				c.Must(err)
				c.WaitSettled(time.Minute)
				_, err = n.Rep.Appender.Barrier(ctx, 0) // now the node knows that its log is good
				c.Must(err)
				c.Net.Delay(n.Host, c.Nodes[3].Host, func() time.Duration { return 100 * time.Millisecond })
				op, m, times := dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("old"))}, gateway.Meta{}, 1
				switch name {
				case "refused":
					m.IdempotencyKey, times = "key", 2
				case "destroy":
					op = dsv.Op{Kind: dsv.OpDestroy, Key: path.Key, All: true}
				}
				play := interceptCommits(c, times)
				_, err = n.Gateway.Secrets.Write(ctx, n.Session(), path.NS, op, m)
				t.Logf("%s answers: %v", op.Kind, err)
				time.Sleep(time.Second)
				w, err := n.Put(path, "new")
				c.Must(err)
				play()
				f, err := c.Nodes[1].Gateway.Secrets.Get(ctx, c.Nodes[1].Session(), path, dsv.ReadOptions{})
				if string(f.Value.Reveal()) != "new" {
					_, e := c.Nodes[1].Gateway.Secrets.Get(ctx, c.Nodes[1].Session(), path, dsv.ReadOptions{Version: w.Version})
					t.Errorf("last write: version %d \"new\" (now: %v); read: version %d %q, %v", w.Version, e, f.Version, f.Value.Reveal(), err)
				}
			})
		})
	}
}

// A writer names a time that JSON cannot hold. Clients can still read the secret and its history.
func TestRequestedAtOutOfRange(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		ctx, n, path := context.Background(), c.Nodes[0], core.Path("app", "K")
		at, err := time.Parse(time.RFC3339Nano, "9999-12-31T23:59:59-01:00")
		c.Must(err)
		_, err = n.Gateway.Secrets.Write(ctx, n.Session(), path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{RequestedAt: at.UTC()})
		c.Must(err)
		trip := func(v, into any) {
			b, err := json.Marshal(v)
			if err == nil {
				err = json.Unmarshal(b, into)
			}
			if err != nil {
				t.Errorf("%T: %v", v, err)
			}
		}
		f, err := n.Gateway.Secrets.Head(ctx, n.Session(), path, dsv.ReadOptions{})
		c.Must(err)
		trip(f.RequestedAt, new(dsv.Time))
		_, err = n.Gateway.Secrets.Write(ctx, n.Session(), path.NS, dsv.Op{Kind: dsv.OpDestroy, Key: path.Key, All: true}, gateway.Meta{})
		c.Must(err)
		_, err = n.Put(path, "good")
		c.Must(err)
		h, err := n.Gateway.Secrets.History(ctx, n.Session(), path, dsv.ReadOptions{})
		c.Must(err)
		trip(h, new(dsv.History))
	})
}

// With too few good answers, a holder that lies cannot have a secret called missing.
func TestForged404(t *testing.T) {
	for _, liars := range []int{1, 2} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			n, path := c.Nodes[0], core.Path("app", "K")
			_, err := n.Put(path, "v")
			c.Must(err)
			c.WaitSettled(time.Minute)
			for i, m := range c.Nodes[2:] {
				if i < liars {
					m.FetchError.Set(dsv.E(dsv.KindNotFound, dsv.CodeLogDiverged, "the secret or version does not exist"))
				} else {
					m.Stop()
				}
			}
			time.Sleep(time.Second)
			_, err = n.Gateway.Secrets.Get(context.Background(), n.Session(), path, dsv.ReadOptions{})
			_, err2 := n.Gateway.Secrets.Head(context.Background(), n.Session(), path, dsv.ReadOptions{})
			if dsv.KindOf(err) != dsv.KindUnavailable || dsv.KindOf(err2) == dsv.KindNotFound {
				t.Errorf("%d liars: GET %v; HEAD %d", liars, err, dsv.KindOf(err2).Status())
			}
		})
	}
}

// Another request under a used idempotency key settles as rejected.
func TestReusedKeyIsRejected(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var h *core.ManualTxn
		for _, k := range []string{"A", "B"} {
			h = c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: k, Value: k})
			h.IdempotencyKey, h.Caller = "key", n.Session().Caller.ID
			n.Applied(0, h.PrepareAndCommit())
		}
		o, err := n.Gateway.Secrets.Operation(context.Background(), n.Session(), h.Tx)
		if _, ok := c.Newest(0, core.Path("app", "B")); ok || o.State != dsv.Rejected {
			t.Errorf("log: %s; B does not exist; operation: %s %v", h.Status(0).Code, o.State, err)
		}
	})
}

// Two tries under one idempotency key get 504, and both land. The id of the second settles as committed.
func TestRepeatSettlesAsCommitted(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], core.Path("app", "K")
		put(t, n, "A", "v")
		n.Applied(0, put(t, c.Nodes[1], "B", "v").Position.Offset)
		op := func() dsv.Op { return dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf([]byte("v"))} }
		var ids []string
		for _, i := range []int{0, 1} {
			c.DelayLog(i, 200*time.Millisecond)
		}
		for _, m := range c.Nodes[:2] {
			short, cancel := context.WithTimeout(ctx, 60*time.Millisecond)
			_, err := m.Gateway.Secrets.Write(short, m.Session(), p.NS, op(), gateway.Meta{IdempotencyKey: "x"})
			cancel()
			ids = append(ids, dsv.AsError(err).Operation)
		}
		time.Sleep(5 * time.Second)
		id, err := dsv.ParseTxID(ids[1])
		c.Must(err)
		o, err := n.Gateway.Secrets.Operation(ctx, n.Session(), id)
		if _, has := c.Newest(0, p); !has || o.State != dsv.Committed {
			t.Errorf("the secret is there, and the last 504 settles as %+v, %v", o, err)
		}
	})
}
