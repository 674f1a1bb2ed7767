package gateway_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A batch is all or nothing, and tells the operation that failed.
func TestBatchIsAtomic(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "THERE", "v")
		b := func(ops ...dsv.Op) (dsv.BatchResult, error) {
			return n.Gateway.Secrets.Batch(ctx, n.Session(), path("K").NS, ops, gateway.Meta{})
		}
		op := func(k dsv.OpKind, key string) dsv.Op {
			return dsv.Op{Kind: k, Key: path(key).Key, Value: dsv.SecretOf([]byte("v"))}
		}
		_, err := b(op(dsv.OpCreate, "A"), op(dsv.OpUpdate, "B"), op(dsv.OpCreate, "THERE"))
		if e := dsv.AsError(err); e == nil || e.Kind != dsv.KindNotFound || e.Index != 2 || e.Path != "app:B" {
			t.Errorf("%+v", e)
		}
		_, err = b(op(dsv.OpCreate, "A"), op(dsv.OpCreate, "THERE"))
		if e := dsv.AsError(err); e == nil || e.Kind != dsv.KindConflict || e.Index != 2 {
			t.Errorf("%+v", e)
		}
		_, err = get(n, dsv.ReadOptions{}, path("A"))
		kind(t, "of a batch that failed", err, dsv.KindNotFound)
		_, err = b(op(dsv.OpCreate, "A"), op(dsv.OpPut, "A"))
		kind(t, "one key twice", err, dsv.KindInvalid)
		_, err = b(op(dsv.OpCreate, "A"), op(dsv.OpGet, "B"))
		kind(t, "reads and writes", err, dsv.KindInvalid)
		var large []dsv.Op
		for i := range 6 {
			large = append(large, op(dsv.OpGet, fmt.Sprint("LARGE", i)))
			put(t, n, fmt.Sprint("LARGE", i), strings.Repeat("x", dsv.MaxValue))
		}
		_, err = b(large...)
		kind(t, "6 MiB of reads", err, dsv.KindTooLarge)
		if r, err := b(large[:4]...); err != nil || len(r.Found) != 4 {
			t.Errorf("4 MiB of reads: %v", err)
		}
		_, err = b()
		kind(t, "nothing", err, dsv.KindInvalid)
		_, err = b(op(dsv.OpGet, "THERE"), op(dsv.OpGet, "NONE"))
		if e := dsv.AsError(err); e == nil || e.Kind != dsv.KindNotFound || e.Index != 2 {
			t.Errorf("%+v", e)
		}
		del := dsv.Op{Kind: dsv.OpDelete, Key: path("THERE").Key}
		out, err := b(op(dsv.OpCreate, "A"), del, op(dsv.OpPut, "C"))
		if err != nil || len(out.Written) != 3 || out.Written[0].Version != 1 || out.Written[1].PreviousValidTo.IsZero() {
			t.Errorf("%+v, %v", out, err)
		}
		c.WaitSettled(time.Minute)
		c.WaitShards(path("K").NS, 9)
	})
}

// Unchanged is only said of the value that is current: not of one that another
// node has replaced before the request began, however far this node lags.
func TestUnchangedIsProven(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, m := c.Nodes[0], c.Nodes[1]
		put(t, n, "K", "A")
		out, err := send(n, dsv.OpUpdate, n.Session(), write("K", "A"))
		if err != nil || !out.Unchanged || out.Version != 1 {
			t.Fatalf("%+v, %v", out, err)
		}
		c.DelayLog(0, 60*time.Millisecond)
		for i := range 6 { // B is committed and acknowledged elsewhere; here A is the newest known
			value := []string{"A", "B"}
			w := put(t, m, "K", value[(i+1)%2])
			time.Sleep(time.Duration(i*7) * time.Millisecond)
			out, err := send(n, dsv.OpUpdate, n.Session(), write("K", value[i%2]))
			if err != nil || out.Unchanged || out.Version <= w.Version {
				t.Fatalf("round %d: %+v, %v: that value was replaced by version %d", i, out, err, w.Version)
			}
			f, err := get(c.Nodes[2], dsv.ReadOptions{})
			if err != nil || string(f.Value.Reveal()) != value[i%2] {
				t.Fatalf("round %d: %q, %v", i, f.Value.Reveal(), err)
			}
			w = put(t, m, "K", value[(i+1)%2])
		}
		// A caller who may not read is not told that a value is the same.
		token, _ := c.Grant("blind", auth.Update, "app")
		c.DelayLog(0, 0)
		c.Eventually(time.Minute, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, token); return err })
		f, err := get(n, dsv.ReadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		out, err = send(n, dsv.OpUpdate, n.As(token), request{Path: path("K"), Value: f.Value})
		if err != nil || out.Unchanged {
			t.Errorf("%+v, %v", out, err)
		}
	})
}

// N updates at once make N versions, one create of many wins (I3 of docs/design/invariants.md).
func TestConcurrentWrites(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "start")
		var mu sync.Mutex
		told := map[uint64]string{}
		created := 0
		var wg sync.WaitGroup
		for i := range 40 {
			wg.Go(func() {
				n, v := c.Nodes[i%5], fmt.Sprint("value ", i)
				w, err := send(n, dsv.OpUpdate, n.Session(), write("K", v))
				_, cerr := send(n, dsv.OpCreate, n.Session(), write("NEW", v))
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err != nil:
					t.Error(err)
				case told[w.Version] != "":
					t.Errorf("version %d was told twice", w.Version)
				}
				told[w.Version] = v
				if cerr == nil {
					created++
				} else if dsv.KindOf(cerr) != dsv.KindConflict {
					t.Error(cerr)
				}
			})
		}
		wg.Wait()
		if created != 1 {
			t.Errorf("%d creates won", created)
		}
		for v := uint64(2); v <= 41; v++ {
			f, err := get(c.Nodes[v%5], dsv.ReadOptions{Version: v})
			value(t, "each", f, err, told[v], v)
		}
	})
}

func TestIdempotencyKeys(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, m := c.Nodes[0], c.Nodes[1]
		key := func(w request, k string) request { w.Meta.IdempotencyKey = k; return w }
		first, err := send(n, dsv.OpCreate, n.Session(), key(write("K", "v"), "k1"))
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range c.Nodes { // also where it is not applied yet
			again, err := send(x, dsv.OpCreate, x.Session(), key(write("K", "v"), "k1"))
			if err != nil || again.Version != first.Version || again.Operation != first.Operation || again.Position != first.Position || !again.ValidFrom.Equal(first.ValidFrom.Time) {
				t.Errorf("%s: %+v, %v; want %+v", x.ID, again, err, first)
			}
		}
		_, err = send(m, dsv.OpCreate, m.Session(), key(write("OTHER", "v"), "k1"))
		kind(t, "another secret", err, dsv.KindUnprocessable)
		_, err = send(m, dsv.OpPut, m.Session(), key(write("K", "v"), "k1"))
		kind(t, "another verb", err, dsv.KindUnprocessable)
		_, err = send(m, dsv.OpCreate, m.Session(), key(write("K", "w"), "k1"))
		kind(t, "another value", err, dsv.KindUnprocessable)
		w := key(write("K", "v"), "k1")
		w.IfVersion = num(0)
		_, err = send(m, dsv.OpCreate, m.Session(), w)
		kind(t, "another condition", err, dsv.KindUnprocessable)
		_, err = send(m, dsv.OpCreate, m.Session(), key(write("K", "v"), strings.Repeat("k", dsv.MaxIdempotency+1)))
		kind(t, "a key that is too long", err, dsv.KindInvalid)

		// The same key of another caller, and in another namespace, is another key.
		token, _ := c.Grant("other", auth.AllVerbs&^auth.Observe, "")
		c.Eventually(time.Minute, func() error { _, err := m.Gateway.Auth.Authenticate(ctx, token); return err })
		_, err = send(m, dsv.OpCreate, m.As(token), key(write("K", "v"), "k1"))
		kind(t, "another caller", err, dsv.KindConflict)
		far := key(request{Path: core.Path("elsewhere", "K"), Value: dsv.SecretOf([]byte("v"))}, "k1")
		if _, err := send(m, dsv.OpCreate, m.Session(), far); err != nil {
			t.Errorf("another namespace: %v", err)
		}

		// A refusal is kept.
		for _, value := range []string{"u", "v"} {
			_, err = send(n, dsv.OpUpdate, n.Session(), key(write("LATER", "v"), "k2"))
			kind(t, "update of nothing", err, dsv.KindNotFound)
			put(t, n, "LATER", value)
		}

		// An unchanged update is kept as such, also when the value has moved on.
		un, err := send(n, dsv.OpUpdate, n.Session(), key(write("LATER", "v"), "k3"))
		if err != nil || !un.Unchanged || un.Version != 2 {
			t.Fatalf("%+v, %v", un, err)
		}
		put(t, n, "LATER", "x")
		again, err := send(m, dsv.OpUpdate, m.Session(), key(write("LATER", "v"), "k3"))
		if err != nil || !again.Unchanged || again.Version != 2 || again.Operation != un.Operation {
			t.Errorf("%+v, %v; want %+v", again, err, un)
		}

		// Many at once: one version.
		var wg sync.WaitGroup
		var mu sync.Mutex
		seen := map[uint64]int{}
		for i := range 15 {
			wg.Go(func() {
				x := c.Nodes[i%5]
				out, err := send(x, dsv.OpPut, x.Session(), key(write("MANY", "v"), "k4"))
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				seen[out.Version]++
				mu.Unlock()
			})
		}
		wg.Wait()
		if len(seen) != 1 || seen[1] != 15 {
			t.Errorf("versions %v", seen)
		}
		for _, d := range []request{{Path: path("MANY"), Meta: gateway.Meta{IdempotencyKey: "k5"}}} {
			one, err := send(n, dsv.OpDelete, n.Session(), d)
			two, err2 := send(m, dsv.OpDelete, m.Session(), d)
			if err != nil || err2 != nil || one.Operation != two.Operation || !one.PreviousValidTo.Equal(two.PreviousValidTo.Time) {
				t.Errorf("delete: %+v, %v and %+v, %v", one, err, two, err2)
			}
		}
	})
}

// What became of an operation, on every node, and for whom.
func TestOperations(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		w := put(t, n, "K", "v")
		id, err := dsv.ParseTxID(w.Operation)
		c.Must(err)
		token, _ := c.Grant("other", auth.AllVerbs&^auth.Observe, "")
		for _, m := range c.Nodes {
			out, err := m.Gateway.Secrets.Operation(ctx, m.Session(), id)
			if err != nil || out.State != "committed" || len(out.Results) != 1 || out.Results[0].Version != 1 || out.Position != w.Position {
				t.Errorf("%s: %+v, %v", m.ID, out, err)
			}
			c.Eventually(time.Minute, func() error { _, err := m.Gateway.Auth.Authenticate(ctx, token); return err })
			_, err = m.Gateway.Secrets.Operation(ctx, m.As(token), id)
			kind(t, "somebody else's", err, dsv.KindNotFound)
		}
		end := func() int64 { e, err := n.Log.EndOffset(ctx, id.Partition); c.Must(err); return e }
		before := end()
		for range 5 { // nobody fills the log with questions
			unknown := dsv.TxIDOf(id.Partition, id.T0+1e6, "n1", nil)
			if out, err := n.Gateway.Secrets.Operation(ctx, n.Session(), unknown); err != nil || out.State != "pending" {
				t.Errorf("an operation that never was: %+v, %v", out, err)
			}
		}
		if after := end(); after != before {
			t.Errorf("questions about operations wrote %d records", after-before)
		}
		h := c.Begin("app", update("K", "w")).PrepareAt(0)
		if out, err := n.Gateway.Secrets.Operation(ctx, n.Session(), h.Tx); err != nil || out.State != "pending" {
			t.Errorf("%+v, %v", out, err)
		}
		c.WaitSettled(time.Minute)
		if out, err := n.Gateway.Secrets.Operation(ctx, n.Session(), h.Tx); err != nil || out.State != "expired" {
			t.Errorf("%+v, %v", out, err)
		}
		_, err = n.Gateway.Secrets.Operation(ctx, n.Session(), dsv.TxID{Partition: 9})
		kind(t, "of a partition that is not", err, dsv.KindInvalid)
	})
}
