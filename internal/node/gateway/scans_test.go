package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// slowNames stands for a large store: each scan of names takes a while. With versions, those of versions do instead.
type slowNames struct {
	store.Store
	versions atomic.Bool
	takes    atomic.Int64
}

type slowNamesTxn struct {
	store.Txn
	s *slowNames
}

func (s *slowNames) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, m)
	return slowNamesTxn{tx, s}, err
}

func (t slowNamesTxn) Scan(prefix []byte, p store.Page) ([]store.Row, bool, error) {
	if strings.HasPrefix(string(prefix), map[bool]string{false: "m\x00\x00s", true: "m\x00\x00v"}[t.s.versions.Load()]) {
		time.Sleep(time.Duration(t.s.takes.Load()))
	}
	return t.Txn.Scan(prefix, p)
}

func slowed(n *core.Node) *slowNames {
	n.Stop()
	s := &slowNames{Store: n.Store}
	n.Store = s
	n.Start()
	n.Ready()
	return s
}

// replaceCompromised gives the ranks of a compromised node to its learner, in these partitions.
func replaceCompromised(c *core.Cluster, old, learner int, in ...dsv.Partition) {
	next, _, err := c.Config().AssignLearners(c.Nodes[old].ID, c.Nodes[learner].ID)
	c.Must(err)
	c.Nodes[old].Stop()
	c.ActivateConfig(next.RemoveCompromised(c.Nodes[old].ID), in...)
}

func warnings(c *core.Cluster, n *core.Node) string {
	st, err := n.Gateway.Cluster.Status(ctx, n.Session())
	c.Must(err)
	return strings.Join(st.Warnings, "\n")
}

// A count may begin when only the control topic has the second theft. It finds nothing, and must not pass for an all-clear, then or later.
func TestCountBeforeThePartitionHasTheCompromise(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Nodes: 7, Quorum: dsv.Quorum{K: 3, N: 5, W: 4}, Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := slowed(n)
		put(t, n, "A", "old")
		replaceCompromised(c, 3, 5, commitlog.Control, 0)
		time.Sleep(time.Minute)
		replaceCompromised(c, 4, 6, commitlog.Control) // the nodes bring it to the partition
		time.Sleep(100 * time.Millisecond)
		if got := warnings(c, n); !strings.Contains(got, "still counting") {
			t.Errorf("between the topics: %q", got)
		}
		s.takes.Store(int64(600 * time.Millisecond))
		for _, want := range []string{"still counting", "stolen nodes hold 2 shards each of 1 secrets"} {
			time.Sleep(5 * time.Minute)
			if got := warnings(c, n); !strings.Contains(got, want) {
				t.Errorf("%q lacks %q", got, want)
			}
		}
		time.Sleep(time.Minute) // the last count ends
	})
}

// A status that begins after the second theft must not pass off a count from before it as new.
func TestCountFromBeforeACompromise(t *testing.T) {
	bubble(t, core.Options{Nodes: 7, Quorum: dsv.Quorum{K: 3, N: 5, W: 4}, Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := slowed(n)
		put(t, n, "A", "old")
		look := func() string { return warnings(c, n) }
		replaceCompromised(c, 3, 5, commitlog.Control, 0)
		time.Sleep(3 * time.Second)
		s.takes.Store(int64(5 * time.Second))
		end := time.Now().Add(4800 * time.Millisecond)
		look()
		replaceCompromised(c, 4, 6, commitlog.Control, 0)
		time.Sleep(time.Until(end))
		if len(look()) == 0 {
			t.Error("no warning after two thefts")
		}
		look()
		time.Sleep(time.Minute)
		if got := look(); !strings.Contains(got, "counted 1m") || !strings.Contains(got, "stolen nodes hold 2 shards each of 1 secrets") {
			t.Errorf("after the count: %s", got)
		}
		time.Sleep(time.Minute) // the last count ends
	})
}

// Strict lists of one token, while the partition gets writes: those that fit into the time must be answered.
func TestStrictListsAtOnce(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, ns := c.Nodes[0], path("K").NS
		s := slowed(n)
		deletedNames(c, n, ns)
		s.takes.Store(int64(20 * time.Millisecond))
		for _, write := range []bool{false, true} {
			var wg sync.WaitGroup
			var good atomic.Int32
			for range 64 {
				wg.Go(func() {
					if _, err := n.Gateway.Secrets.List(ctx, n.Session(), ns, dsv.ListOptions{Limit: 1000}); err == nil {
						good.Add(1)
					}
				})
			}
			if time.Sleep(time.Millisecond); write {
				c.AppendBarrier(0)
			}
			wg.Wait()
			if t.Logf("a record meanwhile: %v, %d of 64 answered", write, good.Load()); good.Load() < 9 {
				t.Fail()
			}
			time.Sleep(5 * time.Second)
		}
	})
}

// deletedNames leaves ten pages of deleted names in a namespace.
func deletedNames(c *core.Cluster, n *core.Node, ns dsv.Namespace) {
	for i := range 10 {
		for _, kind := range []dsv.OpKind{dsv.OpCreate, dsv.OpDelete} {
			ops := make([]dsv.Op, dsv.MaxBatchOps)
			for j := range ops {
				if ops[j] = (dsv.Op{Kind: kind, Key: path(fmt.Sprint("K", i, "_", j)).Key}); kind == dsv.OpCreate {
					ops[j].Value = dsv.SecretOf([]byte("v"))
				}
			}
			_, err := n.Gateway.Secrets.Batch(ctx, n.Session(), ns, ops, gateway.Meta{})
			c.Must(err)
		}
	}
}

// Whatever looks through names waits for its token's turn, and ends with its request. Reads of secrets do not wait, and watches have turns of their own.
func TestScansTakeTurns(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, ns := c.Nodes[0], path("K").NS
		s, page := slowed(n), dsv.ListOptions{Limit: 1000, Consistency: dsv.Local}
		from := put(t, n, "K", "v").Position
		for _, kind := range []dsv.OpKind{dsv.OpDelete, dsv.OpUndelete} { // now it has intervals to scan
			_, err := n.Gateway.Secrets.Write(ctx, n.Session(), ns, dsv.Op{Kind: kind, Key: path("K").Key}, gateway.Meta{})
			c.Must(err)
		}
		deletedNames(c, n, ns)
		for name, ask := range map[string]func() (any, error){
			"list":       func() (any, error) { return n.Gateway.Secrets.List(ctx, n.Session(), ns, page) },
			"namespaces": func() (any, error) { return n.Gateway.Secrets.Namespaces(ctx, n.Session(), page) },
			"watch":      func() (any, error) { return n.Gateway.Watches.Changes(ctx, n.Session(), ns, "K1_", &from) },
			"get":        func() (any, error) { return n.Gateway.Secrets.Get(ctx, n.Session(), path("K"), dsv.ReadOptions{}) },
			"batch": func() (any, error) {
				return n.Gateway.Secrets.Batch(ctx, n.Session(), ns, []dsv.Op{{Kind: dsv.OpGet, Key: path("K").Key}}, gateway.Meta{})
			},
		} {
			end, err := n.Gateway.Secrets.AcquireCPU(ctx, n.Session())
			c.Must(err)
			time.AfterFunc(time.Second, end)
			began := time.Now()
			if _, err := ask(); err != nil || (time.Since(began) < 2*time.Second) == (name == "list" || name == "namespaces") {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
			time.Sleep(2 * time.Second) // the turn ends
		}
		time.Sleep(time.Minute)
		s.takes.Store(int64(time.Second))
		began := time.Now()
		if _, err := n.Gateway.Secrets.List(ctx, n.Session(), ns, page); dsv.KindOf(err) != dsv.KindUnavailable || time.Since(began) > 5*time.Second {
			t.Errorf("ten slow pages: %v after %v", err, time.Since(began))
		}
	})
}

// Watchers whose position is older than the node remembers look through the names, one after the other. Its other work does not wait for that.
func TestAWriterDoesNotTakeAnotherTokensTurn(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, ns := c.Nodes[0], path("K").NS
		from := put(t, n, "K", "v").Position
		deletedNames(c, n, ns)
		s := slowed(n)
		s.takes.Store(int64(10 * time.Millisecond))
		var wg sync.WaitGroup
		var answered atomic.Int32
		for range 150 {
			wg.Go(func() { _, _ = n.Gateway.Watches.Changes(ctx, n.Session(), ns, "K", &from); answered.Add(1) })
		}
		time.Sleep(time.Second)
		began := time.Now()
		// This is what a .env file does: a turn to parse it, a read, and a turn to render it.
		takeTurn := func() {
			end, err := n.Gateway.Secrets.AcquireCPU(ctx, n.Session())
			c.Must(err)
			end()
		}
		takeTurn()
		answers, err := n.Gateway.Secrets.Read(ctx, n.Session(), ns, []gateway.ReadQuery{{Key: path("K").Key, Value: true}}, dsv.Strict)
		c.Must(err)
		takeTurn()
		err = answers[0].Err
		if err != nil || time.Since(began) > 100*time.Millisecond || answered.Load() > 20 {
			t.Errorf("%v after %v, and %d watchers have had their turn", err, time.Since(began), answered.Load())
		}
		wg.Wait()
		time.Sleep(5 * time.Second)
	})
}

// The time ends in the middle of a long history. Its first pages are no answer: they lack the live version.
func TestShardsOfAHistoryThatIsCutShort(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := slowed(n)
		for i := range 1300 { // more pages than need no turn
			put(t, n, "K", fmt.Sprint(i))
		}
		s.versions.Store(true)
		s.takes.Store(int64(210 * time.Millisecond))
		if got, err := n.Gateway.Secrets.Shards(ctx, n.Session(), path("K")); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("%d versions, %v", len(got.Versions), err)
		}
		time.Sleep(5 * time.Second)
	})
}
