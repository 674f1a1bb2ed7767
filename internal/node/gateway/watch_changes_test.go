package gateway_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/gateway"
	protocol "github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Whatever was written, has expired or was forgotten in a restart, a watch from any earlier answer reports what a scan finds.
func TestWatchesReportWhatAScanFinds(t *testing.T) {
	for seed := range uint64(long.Choose(2, 30)) {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			random := rand.New(rand.NewPCG(seed, 0))
			n, ns := c.Nodes[0], path("K").NS
			narrow, _ := c.TokenWith("narrow", []dsv.Rule{{Prefix: "app:B*", Verbs: []string{"watch"}}})
			first, err := n.Gateway.Watches.Changes(ctx, n.Session(), ns, "", nil)
			c.Must(err)
			tree, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", "")
			c.Must(err)
			answers := []dsv.Changes{first}
			for step := range 60 {
				writeAtRandom(random, n)
				if random.IntN(20) == 0 {
					n.Stop()
					n.Start()
					n.Ready()
				}
				time.Sleep(time.Duration(random.IntN(1000)) * time.Millisecond)

				from := answers[max(0, len(answers)-1-random.IntN(8))]
				s, prefix, visible := n.Session(), "", ""
				switch random.IntN(3) {
				case 0:
					prefix, visible = "A", "A"
				case 1:
					s, visible = n.As(narrow), "B"
				}
				got, err := n.Gateway.Watches.Watch(ctx, s, ns, prefix, &from.Position, from.AsOf.Time)
				c.Must(err)
				want := scanChanges(n, ns, visible, from, got.AsOf.Time)
				if !slices.Equal(lists.Map(got.Changes, describeChange), want) {
					t.Fatalf("seed %d, step %d: got %v, want %v", seed, step, got.Changes, want)
				}
				answers = append(answers, got)
				tree = compareTree(t, c, n, tree)
			}
		})
	}
}

// writeAtRandom tries a batch of writes, which may well be refused.
func writeAtRandom(random *rand.Rand, n *core.Node) {
	kinds := []dsv.OpKind{dsv.OpPut, dsv.OpPut, dsv.OpPut, dsv.OpPut, dsv.OpDelete, dsv.OpUndelete, dsv.OpPurge, dsv.OpDestroy}
	for range random.IntN(4) {
		var ops []dsv.Op
		for _, letter := range []string{"A", "B"}[random.IntN(2):] {
			op := dsv.Op{Kind: kinds[random.IntN(len(kinds))], Key: path(fmt.Sprint(letter, random.IntN(3))).Key}
			op.All = op.Kind == dsv.OpDestroy
			if op.Kind == dsv.OpPut {
				op.Value = dsv.SecretOf([]byte(fmt.Sprint(random.IntN(3))))
				op.TTLSeconds = random.Int64N(3) * 4
			}
			ops = append(ops, op)
		}
		ns := core.Path([]string{"app", "app", "app/below", "apple"}[random.IntN(4)], "K").NS
		_, _ = n.Gateway.Secrets.Batch(ctx, n.Session(), ns, ops, gateway.Meta{})
	}
}

func describeChange(n dsv.Name) string { return fmt.Sprint(n.Key, " ", n.Version, " ", n.Deleted) }

// scanChanges finds the changes after an answer by reading the whole namespace.
func scanChanges(n *core.Node, ns dsv.Namespace, prefix string, from dsv.Changes, now time.Time) []string {
	q := meta.ListQuery{NS: ns, Prefix: prefix, Since: from.Position.Offset, Deleted: true, Purged: true}
	q.ExpiredAfter = from.AsOf.UnixMicro()
	q.Now = now.UnixMicro()
	var found []meta.Listed
	n.View(func(tx store.Txn) (err error) {
		found, _, err = meta.List(tx, from.Position.Partition, q)
		return err
	})
	slices.SortStableFunc(found, func(a, b meta.Listed) int { return cmp.Compare(a.Changed, b.Changed) })
	return lists.Map(found, func(l meta.Listed) string {
		return describeChange(dsv.Name{Key: l.Key.String(), Version: l.Version, Deleted: !l.Live})
	})
}

// compareTree checks the next answer for the tree app against scans, and returns it.
func compareTree(t *testing.T, c *core.Cluster, n *core.Node, before dsv.TreeChanges) dsv.TreeChanges {
	t.Helper()
	answer, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", before.Cursor)
	c.Must(err)
	from, err := protocol.ParseTreeCursor(before.Cursor, n.Rep.Partitions.Count())
	c.Must(err)
	to, err := protocol.ParseTreeCursor(answer.Cursor, n.Rep.Partitions.Count())
	c.Must(err)
	var want []string
	for _, name := range []string{"app", "app/below"} {
		ns := core.Path(name, "K").NS
		p := n.Rep.Partitions.PartitionOf(ns)
		since := dsv.Changes{Position: dsv.Position{Partition: p, Offset: from.Offsets[p]}, AsOf: dsv.TimeOf(from.AsOf)}
		for _, change := range scanChanges(n, ns, "", since, time.UnixMicro(to.AsOf)) {
			want = append(want, name+":"+change)
		}
	}
	got := lists.Map(answer.Changes, func(n dsv.Name) string { return n.Namespace + ":" + describeChange(n) })
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Fatalf("the tree: got %s, want %s", strings.Join(got, ", "), strings.Join(want, ", "))
	}
	return answer
}

// A scan takes a second here, so watchers are told in time only if they need none, or share one after a restart.
func TestManyWatchersNeedNoScan(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, ns := c.Nodes[0], path("K").NS
		beforeRestart := put(t, n, "OLD", "v").Position
		_, err := n.Put(core.Path("app/below", "K"), "v")
		c.Must(err)
		c.AppendBarrier(beforeRestart.Partition)
		time.Sleep(time.Second)
		s := slowed(n)
		tree, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", "")
		c.Must(err)
		layered, err := n.Gateway.Watches.WatchEnvironment(ctx, n.Session(), core.Path("prod", "K").NS, []dsv.Namespace{ns}, "")
		c.Must(err)
		put(t, n, "K", "v")
		s.takes.Store(int64(time.Second))

		told := func(name string, limit time.Duration, watch func() ([]dsv.Name, error)) {
			began := time.Now()
			var group sync.WaitGroup
			for range 100 {
				group.Go(func() {
					if got, err := watch(); err != nil || len(got) != 1 || got[0].Key != "K" || time.Since(began) > limit {
						t.Errorf("%s: %v, %v after %v", name, got, err, time.Since(began))
					}
				})
			}
			group.Wait()
		}
		told("tree", time.Second/2, func() ([]dsv.Name, error) {
			got, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", tree.Cursor)
			return got.Changes, err
		})
		told("environment", time.Second/2, func() ([]dsv.Name, error) {
			got, err := n.Gateway.Watches.WatchEnvironment(ctx, n.Session(), core.Path("prod", "K").NS, []dsv.Namespace{ns}, layered.Cursor)
			return got.Changes, err
		})
		told("from before the restart", 3*time.Second, func() ([]dsv.Name, error) {
			got, err := n.Gateway.Watches.Changes(ctx, n.Session(), ns, "", &beforeRestart)
			return got.Changes, err
		})
		time.Sleep(5 * time.Second)
	})
}

// Only the first request of an environment's watch has the holders confirm its list of layers.
func TestAResumedWatchOfLayersAsksNoHolder(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, prod, base := c.Nodes[0], core.Path("prod", "K").NS, []dsv.Namespace{path("K").NS}
		first, err := n.Gateway.Watches.WatchEnvironment(ctx, n.Session(), prod, base, "")
		c.Must(err)
		written := put(t, n, "K", "v")
		for i := 1; i < len(c.Nodes); i++ {
			c.Cut(0, i)
		}
		began := time.Now()
		got, err := n.Gateway.Watches.WatchEnvironment(ctx, n.Session(), prod, base, first.Cursor)
		isQuiet := n.Rep.Partitions.Applied(written.Position.Partition) == written.Position.Offset // No barrier has stood in.
		if err != nil || len(got.Changes) != 1 || time.Since(began) > time.Second/4 || !isQuiet {
			t.Errorf("%+v, %v after %v", got, err, time.Since(began))
		}
	})
}

func TestAnIdleWatchEndsWithItsToken(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		token, id := c.Grant("watcher", auth.Watch, "app")
		from := put(t, n, "K", "v").Position
		time.Sleep(time.Second)
		time.AfterFunc(time.Second/2, func() { c.RevokeToken(id) })
		began := time.Now()
		_, err := n.Gateway.Watches.Changes(ctx, n.As(token), path("K").NS, "", &from)
		kind(t, "after the revocation", err, dsv.KindUnauthenticated)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the watch has ended after %v", took)
		}
	})
}
