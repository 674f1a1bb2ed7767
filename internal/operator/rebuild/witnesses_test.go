package rebuild

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// blank sends a snapshot without rows, and no tail. A node that has reported another sum cannot be compared.
type blank struct{}

var blankSum = [32]byte(meta.ChainSum(meta.RowsSum(nil), nil))

func (blank) Rows(_ context.Context, what string, _ dsv.Partition, each func(*metapb.Chunk) error) error {
	if what != recovery.Snapshot {
		return nil
	}
	return each(new(metapb.Chunk))
}

// apart is a cluster whose log was lost under writes: each node has applied one write more than the node before it.
type apart struct {
	*core.Cluster
	rows [5][]*metapb.Chunk // of each node, with its tail
	tool *rebuild
	said *strings.Builder
}

func stopApart(t *testing.T) *apart {
	a := newApart(t)
	_, err := a.Nodes[0].Put(core.Path("app", "OLD"), "v")
	a.Must(err)
	for i, n := range a.Nodes {
		_, err := n.Put(core.Path("app", fmt.Sprint("K", i+1)), "v")
		a.Must(err)
		time.Sleep(time.Second)
		a.snap(i)
	}
	return a
}

// node is what a node with these rows reports, after change has altered its store.
func (a *apart) node(i int, change func(store.Store)) *reported {
	st := badger.OpenMemory()
	a.T.Cleanup(func() { _ = st.Close() })
	for _, p := range a.rows[i] {
		a.Must(state.AddBackupChunk(a.T.Context(), st, p))
	}
	if change != nil {
		change(st)
	}
	s := &recovery.Source{Store: st, ClusterID: a.Config().ClusterID, Partitions: 1, Host: core.Follows(false)}
	r, err := s.Report()
	a.Must(err)
	return &reported{Client: recovery.Client{ID: a.Nodes[i].ID}, Report: r, source: s}
}

// honest are the reports of some nodes. The others are silent.
func (a *apart) honest(some ...int) (nodes []*reported) {
	for i, n := range a.Nodes {
		nodes = append(nodes, &reported{Client: recovery.Client{ID: n.ID}, err: recovery.ErrStoreNotOpen})
		if slices.Contains(some, i) {
			nodes[i] = a.node(i, nil)
		}
	}
	return nodes
}

// taken names the nodes whose snapshot of the partition the command takes, or says why it refuses.
func (a *apart) taken(nodes []*reported, newest bool) string {
	a.said.Reset()
	_, from, _, err := a.tool.chooseSnapshots(a.T.Context(), nodes, newest)
	if err != nil {
		return "refused: " + err.Error()
	}
	return ids(from[0])
}

func (a *apart) edit(f func(store.Txn) error) func(store.Store) {
	return func(st store.Store) {
		a.Must(store.Transact(a.T.Context(), st, store.ReadWrite, store.Txn.Commit, f))
	}
}

// forge changes the row of version 1 of app:OLD.
func (a *apart) forge(change func(*metapb.VersionRow)) func(store.Store) {
	return a.edit(func(tx store.Txn) error {
		key, row := binary.BigEndian.AppendUint64(append(meta.Prefix(0), "vapp\x00OLD\x00"...), 1), new(metapb.VersionRow)
		b, err := tx.Get(key)
		a.Must(err)
		a.Must(proto.Unmarshal(b, row))
		change(row)
		b, _ = proto.Marshal(row)
		return tx.Put(key, b)
	})
}

// barriers has a node apply records that the log never had, and keep them in its tail.
func (a *apart) barriers(n int, at time.Time) func(store.Store) {
	return a.edit(func(tx store.Txn) error {
		head, err := meta.ReadHead(tx, 0)
		a.Must(err)
		run, barrier := meta.NewApplier(tx), &metapb.Record{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}}
		body, _ := meta.Encode(barrier)
		for i := range int64(n) {
			_, err := run.Apply(meta.Input{Offset: head.Offset + 1 + i, AppendTime: at.UnixMicro(), Record: barrier})
			a.Must(err)
			row := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(head.Offset+1+i)), uint64(at.UnixMicro()))
			a.Must(tx.Put(fmt.Appendf(nil, "ry\x00\x00own %d", i), append(row, body...)))
		}
		return run.Flush()
	})
}

func (a *apart) dropTail() func(store.Store) {
	return a.edit(func(tx store.Txn) error { return core.DeletePrefix(tx, "ry") })
}

// No two nodes have the same state. The newest is proven all the same, so the operator need not use --trust.
func TestTailsProveTheNewestSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		if got := a.taken(a.honest(0, 1, 2, 3, 4), false); got != "n5" || !strings.HasSuffix(a.said.String(), "nothing is lost of what the answering nodes have\n") {
			t.Errorf("%s; it says:\n%s", got, a.said)
		}
		if got := a.taken(a.honest(0, 2, 3), true); got != "n4" || strings.Contains(a.said.String(), "is confirmed only by") {
			t.Errorf("of three: %s; it says:\n%s", got, a.said)
		}
		if got := a.taken(a.honest(0, 3), true); got != "n4" || !strings.Contains(a.said.String(), "is confirmed only by n4, n1") {
			t.Errorf("of two: %s; it says:\n%s", got, a.said)
		}
	})
}

// n5 is the furthest, and lies. Whatever it changes, its snapshot is not taken, also with --newest and beside one
// honest node.
func TestAForgedSnapshotIsNeverTaken(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		for name, lie := range map[string]func(store.Store){
			"other digests":       a.forge(func(v *metapb.VersionRow) { v.Digests[0][0]++ }),
			"a destroyed version": a.forge(func(v *metapb.VersionRow) { v.Destroyed = true }),
			"a secret less":       a.edit(func(tx store.Txn) error { _, err := tx.Delete(append(meta.Prefix(0), "sapp\x00OLD"...)); return err }),
			"a row more":          a.edit(func(tx store.Txn) error { return tx.Put(append(meta.Prefix(0), 'z'), nil) }),
			"a time in a year":    a.barriers(1, time.Now().AddDate(1, 0, 0)),
			"no tail":             a.dropTail(),
		} {
			nodes := a.honest(0, 1, 2, 3)
			nodes[4] = a.node(4, lie)
			if got := a.taken(nodes, true); !strings.Contains(got, "--trust") {
				t.Errorf("%s, unasked: %s", name, got)
			}
			a.tool.trust = []string{"n1", "n2", "n3", "n4"}
			if got := a.taken(nodes, false); !strings.Contains(got, "n5 has changes") {
				t.Errorf("%s, without --newest: %s", name, got)
			}
			if got := a.taken(nodes, true); got != "n4" || !strings.Contains(a.said.String(), "may be lost: a change of app:K5") {
				t.Errorf("%s: %s; it says:\n%s", name, got, a.said)
			}
			a.tool.trust = nil
			if got := a.taken([]*reported{a.node(3, nil), a.node(3, nil), a.node(3, nil), nodes[4]}, true); got != "n4, n4, n4" {
				t.Errorf("%s, where k have the same: %s", name, got)
			}
			nodes = append(a.honest(3)[:4], nodes[4])
			if got := a.taken(nodes, true); !strings.Contains(got, "--trust") {
				t.Errorf("%s, one against one: %s", name, got)
			}
			a.tool.trust = []string{"n4"}
			if got := a.taken(nodes, true); got != "n4" {
				t.Errorf("%s, with --trust n4: %s", name, got)
			}
			a.tool.trust = nil
		}
	})
}

// withShardsOf tells of the shards in another store.
type withShardsOf struct {
	*recovery.Source
	later store.Store
}

func (w withShardsOf) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
	if what != recovery.Shards {
		return w.Source.Rows(ctx, what, p, each)
	}
	return (&recovery.Source{Store: w.later}).Rows(ctx, what, p, each)
}

// n4 goes on from its true snapshot with records of its own, to be further than n5 and leave out the last write.
func TestOtherRecordsDropNoWrite(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		nodes := a.honest(0, 1, 2, 4)
		nodes[3] = a.node(3, a.barriers(50, time.Now()))
		for i, n := range nodes { // their rows were copied before they staged the later writes
			n.source = withShardsOf{n.source.(*recovery.Source), a.Nodes[i].Store}
		}
		if got := a.taken(nodes, true); !strings.Contains(got, "--trust") {
			t.Errorf("unasked: %s; it says:\n%s", got, a.said)
		}
		a.tool.trust = []string{"n3", "n5"}
		if got := a.taken(nodes, false); got != "n5" {
			t.Errorf("%s; it says:\n%s", got, a.said)
		}
	})
}

// The oldest of k backups decides a restore, but only if records lead to it from one more.
func TestAFalseBackupDoesNotDecide(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		a.tool.restoring = true
		backups := func(lie func(store.Store), others ...int) []*reported {
			nodes := a.honest(others...)
			nodes[1] = a.node(1, lie)
			for _, n := range nodes {
				n.Restored = true
			}
			return nodes
		}
		if got := a.taken(backups(nil, 2, 3), true); !strings.Contains(got, "--trust") {
			t.Errorf("k backups that differ: %s", got)
		}
		if got := a.taken(backups(nil, 0, 2, 3), false); got != "n2" || !strings.Contains(a.said.String(), "so lost: a change of app:K4") || strings.Contains(a.said.String(), "K2") {
			t.Errorf("true backups: %s; it says:\n%s", got, a.said)
		}
		far := backups(nil, 0, 3)
		far[3] = a.node(3, a.dropTail())
		far[3].Restored = true
		if got := a.taken(far, true); !strings.Contains(got, "--trust") {
			t.Errorf("backups that are far apart: %s", got)
		}
		a.tool.trust = []string{"n4", "n1", "n2"}
		if got := a.taken(far, false); got != "n1" {
			t.Errorf("backups that are far apart, with --trust: %s", got)
		}
		a.tool.trust = nil
		secret := append(meta.Prefix(0), "sapp\x00OLD"...)
		deleted, _ := proto.Marshal(&metapb.SecretRow{LastVersion: 1})
		for name, lie := range map[string]func(store.Store){
			"other digests":                      a.forge(func(v *metapb.VersionRow) { v.Digests[0][0]++ }),
			"a destroyed version":                a.forge(func(v *metapb.VersionRow) { v.Destroyed = true }),
			"a later version":                    a.forge(func(v *metapb.VersionRow) { v.CommittedOffset++ }),
			"a secret less":                      a.edit(func(tx store.Txn) error { _, err := tx.Delete(secret); return err }),
			"more intervals":                     a.forge(func(v *metapb.VersionRow) { v.Earlier++ }),
			"a broken outcome":                   a.edit(func(tx store.Txn) error { return tx.Put(fmt.Appendf(meta.Prefix(0), "t%24s", "\xff"), []byte{0xff}) }),
			"a stray version":                    a.edit(func(tx store.Txn) error { return tx.Put(append(meta.Prefix(0), "vapp\x00OLD\x00x"...), nil) }),
			"a row that later records overwrite": a.edit(func(tx store.Txn) error { return tx.Put(append(meta.Prefix(0), "sapp\x00K3"...), nil) }),
			"a deleted secret":                   a.edit(func(tx store.Txn) error { return tx.Put(secret, deleted) }),
		} {
			if got := a.taken(backups(lie, 2, 3), true); !strings.Contains(got, "--trust") {
				t.Errorf("%s: %s; it says:\n%s", name, got, a.said)
			}
			if got := a.taken(backups(lie, 0, 2, 3), true); !strings.Contains(got, "--trust") {
				t.Errorf("%s, with an older backup: %s", name, got)
			}
			if got := a.taken(backups(lie, 0, 2, 3, 4), false); got != "n3" {
				t.Errorf("%s, with all backups: %s", name, got)
			}
			a.tool.trust = []string{"n1", "n3", "n4"}
			if got := a.taken(backups(lie, 0, 2, 3), false); got != "n1" {
				t.Errorf("%s, with --trust n1,n3,n4: %s", name, got)
			}
			a.tool.trust = []string{"n3"}
			if got := a.taken(backups(lie, 2, 3), false); !strings.Contains(got, "too few shards") {
				t.Errorf("%s, with --trust n3 and without --newest: %s", name, got)
			}
			if got := a.taken(backups(lie, 2, 3), true); got != "n3" || !strings.Contains(a.said.String(), "have its shards: a version of app:K3") {
				t.Errorf("%s, with --trust n3: %s", name, got)
			}
			a.tool.trust = nil
		}
	})
}

// makeLog takes the steps of RebuildLog with --newest, without TLS, and has the stopped nodes change to the new log.
func (a *apart) makeLog(nodes []*reported, after int) *newLog {
	l := a.fillLog(nodes, after)
	for _, n := range a.Nodes {
		a.Must(a.follow(n, slog.DiscardHandler))
	}
	return l
}

func (a *apart) follow(n *core.Node, log slog.Handler) error {
	_, err := recovery.Follow(a.T.Context(), n.Store, a.LogConfig("tool", dsv.NewIncarnation()), slog.New(log))
	return err
}

// fillLog is makeLog without the nodes.
func (a *apart) fillLog(nodes []*reported, after int) *newLog {
	c, r, ctx, l := a.Cluster, a.tool, a.T.Context(), new(newLog)
	snapshotIDs, from, _, err := r.chooseSnapshots(ctx, nodes, true)
	c.Must(err)
	l.configs, l.now, err = r.closedChain(r.answered(nodes), c.Operator)
	c.Must(err)
	cfg := c.LogConfig("tool", dsv.NewIncarnation())
	cfg.Generation = after
	c.Must(l.begin(ctx, cfg, c.Operator))
	copies := badger.OpenMemory()
	c.T.Cleanup(func() { _, _ = copies.Close(), l.Close() })
	c.Must(l.catchUp(ctx, copies, snapshotIDs, from))
	next := l.now
	next.Generation, next.Starts = l.cfg.Generation, snapshotIDs
	pb, err := next.Sign(c.Operator, l.now)
	c.Must(err)
	filled := recovery.FilledSetting(next, c.Operator, c.LogConfig("tool", dsv.NewIncarnation()).Key, false)
	c.Must(l.fill(ctx, pb, append(r.signedRevocations(next, c.Operator), filled), from))
	l.configs = append(l.configs, pb)
	return l
}

// Two nodes read a new log, which is lost before the three others have changed to it.
func TestNewLogLostBeforeMostFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		nodes, all := a.stopAll(), a.Nodes
		a.Nodes = all[:2]
		a.Must(a.tool.dir.RememberConfigs(a.makeLog(nodes, 0).configs))
		a.Nodes = all
		for _, n := range all[:2] {
			n.Start()
			time.Sleep(5 * time.Second)
			n.Stop()
		}
		a.makeLog(a.reports(), 1)
		for _, n := range all {
			n.Start()
		}
		for _, n := range all { // Writes work before every node serves, and the read may need the last one's shard.
			a.Eventually(time.Minute, func() error { _, err := n.Put(core.Path("app", "NEW"), string(n.ID)); return err })
		}
		if got := a.read(0, core.Path("app", "K5")); got != "v" {
			t.Error(got)
		}
	})
}

// All nodes change to a new log, and one partition of it is lost before any of them has read it.
func TestNewLogLostInOnePartition(t *testing.T) {
	long.Only(t)
	for topic, p := range map[string]dsv.Partition{"test.log.1": 0, "test.control.1": commitlog.Control} {
		synctest.Test(t, func(t *testing.T) {
			a := stopApart(t)
			restart := func(between func()) {
				for _, n := range a.Nodes {
					n.Stop()
				}
				between()
				for _, n := range a.Nodes {
					n.Start()
				}
				time.Sleep(20 * time.Second)
			}
			restart(func() {
				end, err := a.makeLog(a.reports(), 0).EndOffset(t.Context(), p)
				a.Must(err)
				a.Must(a.Broker.Fake().DeleteRecords(topic, 0, end%dsv.LogPlaces))
			})
			restart(func() {
				if l := a.makeLog(a.reports(), 1); len(l.configs) != 5 {
					t.Fatalf("%s: no partition has read the log: %d CONFIGs", topic, len(l.configs))
				}
			})
			for _, n := range a.Nodes {
				a.Eventually(time.Minute, func() error { _, err := n.Put(core.Path("app", "NEW"), string(n.ID)); return err })
				_, err := n.Gateway.Secrets.Get(t.Context(), n.Session(), core.Path("app", "OLD"), dsv.ReadOptions{})
				a.Must(err)
				if epoch := n.Rep.Partitions.Config().Epoch; epoch != 5 {
					t.Errorf("%s: %s has CONFIG %d", topic, n.ID, epoch)
				}
			}
		})
	}
}
