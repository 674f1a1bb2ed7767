package rebuild

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Kafka loses a rotation (write, destroy version 1). n5 is hostile and has no token: it reports the snapshot with the
// rotation, and lists a shard that it lacks. No run has --newest.
func TestAClaimedShardIsNamed(t *testing.T) {
	long.Only(t)
	for _, c := range []struct {
		name  string
		read  int // honest nodes that have read the rotation
		trust []string
	}{{"no flag", 2, nil}, {"trust the honest", 1, []string{"n1", "n2", "n3", "n4"}}} {
		for _, who := range []string{"honest", "liar"} {
			t.Run(c.name+"/"+who, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
					n1 := a.Nodes[0]
					_, err := n1.Put(k, "old")
					a.Must(err)
					time.Sleep(5 * time.Second)
					a.NoPulls.Store(true) // Otherwise n2 would get the records that n3 to n5 read after the loss.
					for i := c.read; i < 5; i++ {
						a.CutLog(i)
					}
					a.RollBackLog(func() {
						a.Eventually(time.Minute, func() error { _, err := n1.Put(k, "new"); return err })
						a.Must(writeOp(n1, t, k, dsv.OpDestroy, 1))
						time.Sleep(time.Second)
					})
					a.goOn(2, 3, 4)
					nodes := afterRestart(a, -1)
					if who == "liar" { // who reads the log can compute n1's snapshot, and the ids of its share sets
						nodes[4].Report, nodes[4].source = nodes[0].Report, nodes[0].source
					}
					a.tool.trust = c.trust
					if got := a.taken(nodes, false); !strings.HasPrefix(got, "refused") || who == "liar" && !strings.Contains(a.said.String(), "a version of app:K") {
						t.Errorf("it takes %s, and says:\n%s", got, a.said)
					}
				})
			})
		}
	}
}

// failingSource fails the requests for its snapshot while refuse is above 0.
type failingSource struct {
	*recovery.Source
	refuse *int
}

func (s failingSource) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
	if what == recovery.Snapshot && p == 0 && *s.refuse > 0 {
		*s.refuse--
		return context.DeadlineExceeded
	}
	return s.Source.Rows(ctx, what, p, each)
}

// TestARestoreNamesAMissingShard with three equal backups, whose snapshots cannot be read while countShards asks for
// them.
func TestAnUnreadSnapshotHidesNoMissingShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApart(t), core.Path("app", "K")
		for _, i := range []int{0, 1, 3, 4} {
			a.Cut(i, 2)
		}
		a.Eventually(time.Minute, func() error { _, err := a.Nodes[0].Put(k, "new"); return err })
		time.Sleep(5 * time.Second)
		for i := range 3 {
			a.snap(i)
		}
		for _, refuse := range []int{0, 9} {
			nodes, left := a.honest(0, 1, 2)[:3], refuse
			for _, n := range nodes {
				n.Restored, n.source = true, failingSource{n.source.(*recovery.Source), &left}
			}
			a.said.Reset()
			_, _, err := a.tool.backupSnapshots(t.Context(), nodes, false)
			if err == nil && !strings.Contains(a.said.String(), "shards") {
				t.Errorf("%d broken connections; it says:\n%s", refuse, a.said)
			}
		}
	})
}

// Five backups, and no records lead to the newest. The third newest has enough shards, but the fourth is what is proven.
func TestARestoreIsAsNewAsItHasSaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		nodes := a.honest(0, 1, 2, 3)
		nodes[4], a.tool.restoring = a.node(4, a.dropTail()), true
		for _, n := range nodes {
			n.Restored = true
		}
		if got := a.taken(nodes, false); !strings.Contains(got, "--trust") {
			t.Errorf("unasked: %s", got)
		}
		if got := a.taken(nodes, true); got != "n2" {
			t.Errorf("with --newest: %s", got)
		}
		a.tool.trust = []string{"n1", "n2", "n3", "n4", "n5"}
		if got := a.taken(nodes, false); got != "n3" {
			t.Errorf("with --trust: %s", got)
		}
	})
}

// n3 knows that its shard is damaged when it is backed up. The restore from n1, n2 and n3 must name the version.
func TestARestoreCountsNoDamagedShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApart(t), core.Path("app", "K")
		_, err := a.Nodes[0].Put(k, "v")
		a.Must(err)
		time.Sleep(5 * time.Second)
		n := a.Nodes[2]
		a.edit(func(tx store.Txn) error {
			rows, _, err := tx.Scan([]byte("rs"), store.Page{})
			a.Must(err)
			v := append([]byte(nil), rows[0].Value...)
			v[len(v)-1] ^= 1
			return tx.Put(rows[0].Key, v)
		})(n.Store)
		a.Must(n.Rep.Repairs.NoteMissing(t.Context(), state.ShardRef{Path: k, Version: 1}))
		if n.Rep.Inspector.Stats().Missing != 1 {
			t.Fatal("no missing shard")
		}
		for i := range 3 {
			a.snap(i)
		}
		nodes := a.honest(0, 1, 2)[:3]
		for _, n := range nodes {
			n.Restored = true
		}
		if _, _, err = a.tool.backupSnapshots(t.Context(), nodes, false); dsv.KindOf(err) != dsv.KindConflict {
			t.Errorf("without --newest: %v", err)
		}
		_, _, err = a.tool.backupSnapshots(t.Context(), nodes, true)
		if a.Must(err); !strings.Contains(a.said.String(), "a version of app:K") {
			t.Errorf("it says:\n%s", a.said)
		}
	})
}
