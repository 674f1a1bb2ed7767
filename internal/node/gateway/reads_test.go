package gateway_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Reads by offset, index and local.
func TestWeakerReads(t *testing.T) {
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		put(t, a, "K", "old")
		c.WaitSettled(time.Minute)
		c.DelayLog(1, 50*time.Millisecond)
		w := put(t, a, "K", "new")
		f, err := get(b, dsv.ReadOptions{Consistency: dsv.Local})
		value(t, "local on a node that lags", f, err, "old", 1)
		f, err = get(b, dsv.ReadOptions{MinPosition: &w.Position})
		value(t, "read your write", f, err, "new", 2)
		if f.Position.Offset < w.Position.Offset || f.Position.Partition != w.Position.Partition {
			t.Errorf("position %v of a read from %v on", f.Position, w.Position)
		}
		w = put(t, a, "K", "newest")
		f, err = get(b, dsv.ReadOptions{Consistency: dsv.Index})
		value(t, "index", f, err, "newest", 3)
		other := dsv.Position{Partition: 1 - w.Position.Partition, Offset: 0}
		_, err = get(b, dsv.ReadOptions{MinPosition: &other})
		kind(t, "a position of another partition", err, dsv.KindInvalid)
		_, err = b.Gateway.Secrets.List(ctx, b.Session(), path("K").NS, dsv.ListOptions{Limit: 1, MinPosition: &other})
		kind(t, "a list from a position of another partition", err, dsv.KindInvalid)
		far := dsv.Position{Partition: w.Position.Partition, Offset: 1 << 40}
		began := time.Now()
		_, err = get(b, dsv.ReadOptions{MinPosition: &far})
		kind(t, "a position that does not come", err, dsv.KindUnavailable)
		if d := time.Since(began); d > 4100*time.Millisecond {
			t.Errorf("it took %v", d)
		}
		c.CutLog(1)
		time.Sleep(1200 * time.Millisecond)
		_, err = get(b, dsv.ReadOptions{Consistency: dsv.Index})
		kind(t, "index on a silent log", err, dsv.KindUnavailable)
		f, err = get(b, dsv.ReadOptions{Consistency: dsv.Local})
		value(t, "local on a silent log", f, err, "newest", 3)
		if f.Lag < time.Second {
			t.Errorf("lag %v", f.Lag)
		}
	})
}

// Lists and batches of reads are one point in the order.
func TestListsAndBatchReads(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		for i := range 5 {
			put(t, a, fmt.Sprintf("K%d", i), "old")
		}
		c.WaitSettled(time.Minute)
		c.DelayLog(1, 50*time.Millisecond)
		put(t, a, "K9", "new")
		if _, err := send(a, dsv.OpDelete, a.Session(), request{Path: path("K0")}); err != nil {
			t.Fatal(err)
		}
		l, err := b.Gateway.Secrets.List(ctx, b.Session(), path("K").NS, dsv.ListOptions{Limit: 3})
		var names []string
		for err == nil {
			for _, x := range l.Names {
				names = append(names, x.Key)
			}
			if l.Next == "" {
				break
			}
			l, err = b.Gateway.Secrets.List(ctx, b.Session(), path("K").NS, dsv.ListOptions{Limit: 3, After: l.Next})
		}
		if got := strings.Join(names, " "); err != nil || got != "K1 K2 K3 K4 K9" {
			t.Errorf("%q, %v", got, err)
		}
		put(t, a, "K9", "newer")
		one, err := b.Gateway.Secrets.Batch(ctx, b.Session(), path("K").NS, []dsv.Op{{Kind: dsv.OpGet, Key: path("K9").Key}}, gateway.Meta{})
		if err != nil || string(one.Found[0].Value.Reveal()) != "newer" {
			t.Errorf("a batch of reads on a node that lags: %+v, %v", one, err)
		}
		// Batches of writes change many keys together; a batch of reads, more than are
		// read at once, never sees some of them alone.
		c.DelayLog(1, 2*time.Millisecond)
		for i := range c.Nodes {
			c.Net.Delay(c.Nodes[i].Host, "10.0.0.2", func() time.Duration { return 2 * time.Millisecond })
		}
		const keys = 40
		var wg sync.WaitGroup
		stop := make(chan struct{})
		wg.Go(func() {
			defer close(stop)
			for i := range 20 {
				var ops []dsv.Op
				for k := range keys {
					ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: path(fmt.Sprint("X", k)).Key, Value: dsv.SecretOf([]byte(fmt.Sprint(i)))})
				}
				n := c.Nodes[i%5]
				if _, err := n.Gateway.Secrets.Batch(ctx, n.Session(), path("X").NS, ops, gateway.Meta{}); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Millisecond)
			}
		})
		var ops []dsv.Op
		for k := range keys {
			ops = append(ops, dsv.Op{Kind: dsv.OpGet, Key: path(fmt.Sprint("X", k)).Key})
		}
		reads := 0
		for running := true; running; {
			out, err := b.Gateway.Secrets.Batch(ctx, b.Session(), path("X").NS, ops, gateway.Meta{})
			if err == nil {
				reads++
				for _, x := range out.Found {
					if y := out.Found[0]; string(x.Value.Reveal()) != string(y.Value.Reveal()) || x.Version != y.Version {
						t.Fatalf("half a batch: %q and %q", x.Value.Reveal(), y.Value.Reveal())
					}
				}
			} else if dsv.KindOf(err) != dsv.KindNotFound {
				t.Fatal(err)
			}
			select {
			case <-stop:
				running = false
			default:
				time.Sleep(time.Millisecond)
			}
		}
		wg.Wait()
		if reads == 0 {
			t.Error("no batch was read")
		}
	})
}

// The names that one node has listed are there for who goes on at another, with the offset of
// that answer.
func TestListGoesOnElsewhere(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.DelayLog(1, 50*time.Millisecond)
		var writing sync.WaitGroup
		writing.Go(func() {
			for i := range 30 {
				put(t, c.Nodes[0], fmt.Sprint("K", i), "v")
			}
		})
		list := func(n *core.Node, from *dsv.Position) dsv.Names {
			l, err := n.Gateway.Secrets.List(ctx, n.Session(), path("K").NS, dsv.ListOptions{Limit: 100, MinPosition: from})
			c.Must(err)
			return l
		}
		seen := 0
		for seen < 30 {
			first := list(c.Nodes[0], nil)
			seen = len(first.Names)
			if then := list(c.Nodes[1], &first.Position); len(then.Names) < seen {
				t.Errorf("of %d names the other node has %d", seen, len(then.Names))
			}
		}
		writing.Wait()
	})
}

// Reads of a cluster under writes and restarts of one node never go back.
func TestReadsNeverGoBack(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "0")
		var mu sync.Mutex
		acked := uint64(1)
		stop := make(chan struct{})
		var wg sync.WaitGroup
		for i := range 5 {
			c.DelayLog(i, time.Duration(i*3)*time.Millisecond)
		}
		wg.Go(func() {
			defer close(stop)
			for i := range 100 {
				n := c.Nodes[i%3]
				w, err := send(n, dsv.OpPut, n.Session(), write("K", fmt.Sprint(i)))
				if err != nil {
					if k := dsv.KindOf(err); k != dsv.KindUnavailable && k != dsv.KindUnknownOutcome {
						t.Error(err)
					}
					continue
				}
				mu.Lock()
				acked = max(acked, w.Version)
				mu.Unlock()
			}
		})
		for i := range 3 {
			wg.Go(func() {
				last := uint64(0)
				for {
					select {
					case <-stop:
						return
					default:
					}
					mu.Lock()
					floor := max(acked, last)
					mu.Unlock()
					f, err := get(c.Nodes[i], dsv.ReadOptions{})
					switch {
					case err == nil && f.Version < floor:
						t.Errorf("version %d after version %d was told", f.Version, floor)
					case err == nil:
						last = f.Version
					case dsv.KindOf(err) != dsv.KindUnavailable:
						t.Error(err)
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		wg.Go(func() {
			for i := range 3 {
				n := c.Nodes[3+i%2]
				time.Sleep(30 * time.Millisecond)
				if i == 1 {
					n.Wipe()
				} else {
					n.Crash()
				}
				time.Sleep(20 * time.Millisecond)
				n.Start()
				n.Ready()
			}
		})
		wg.Wait()
		for i := range c.Nodes {
			c.DelayLog(i, 0)
		}
		c.WaitSettled(time.Minute)
		c.Nodes[1].View(func(tx store.Txn) error { return core.CheckHistories(tx, 0) })
	})
}

// An empty list is [] in JSON, never null: programs that read answers rely on it.
func TestEmptyListsAreNotNull(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := n.Session()
		put(t, n, "K", "v")
		if _, err := send(n, dsv.OpDestroy, s, request{Path: path("K"), All: true}); err != nil {
			t.Fatal(err)
		}
		for name, f := range map[string]func() (any, error){
			"status": func() (any, error) { return n.Gateway.Cluster.Status(ctx, s) },
			"list": func() (any, error) {
				return n.Gateway.Secrets.List(ctx, s, core.Path("empty", "K").NS, dsv.ListOptions{Limit: 1})
			},
			"shards": func() (any, error) { return n.Gateway.Secrets.Shards(ctx, s, path("K")) },
		} {
			v, err := f()
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			b, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			for _, field := range []string{"why", "members", "keepers", "partitions", "alarms", "brokers", "names", "versions"} {
				if bytes.Contains(b, []byte(`"`+field+`":null`)) {
					t.Errorf("%s: %s is null", name, field)
				}
			}
		}
	})
}

// Large answers count against their caller before they are in memory.
func TestLargeAnswersAreCountedFirst(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for i := range 20 {
			_, err := n.Put(path("K"), string(make([]byte, 5000+i)))
			c.Must(err)
		}
		for name, ask := range map[string]func(*gateway.Session) error{
			"batch": func(s *gateway.Session) error {
				_, err := n.Gateway.Secrets.Batch(ctx, s, path("K").NS, []dsv.Op{{Kind: dsv.OpGet, Key: path("K").Key}}, gateway.Meta{})
				return err
			},
			"get": func(s *gateway.Session) error {
				_, err := n.Gateway.Secrets.Get(ctx, s, path("K"), dsv.ReadOptions{})
				return err
			},
			"history": func(s *gateway.Session) error {
				_, err := n.Gateway.Secrets.History(ctx, s, path("K"), dsv.ReadOptions{})
				return err
			},
			"shards": func(s *gateway.Session) error {
				_, err := n.Gateway.Secrets.Shards(ctx, s, path("K"))
				return err
			},
		} {
			s, held := n.Session(), 0
			s.ChargeMemory = func(bytes int) error {
				if held += bytes; held > 4000 {
					return dsv.E(dsv.KindTooMany, dsv.CodeTooMany, "full")
				}
				return nil
			}
			if err := ask(s); dsv.KindOf(err) != dsv.KindTooMany || held > 20000 {
				t.Errorf("%s: %d bytes were counted: %v", name, held, err)
			}
		}
	})
}
