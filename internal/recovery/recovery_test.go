package recovery_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

func bubble(t *testing.T, f func(*core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f(core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, Repair: true}))
	})
}

var ctx = context.Background()

func view(c *core.Cluster, st store.Store, f func(store.Txn) error) {
	c.T.Helper()
	tx, err := st.Begin(ctx, store.ReadOnly)
	c.Must(err)
	c.Must(errors.Join(f(tx), tx.Abort()))
}

// logStartOf is what a store says of a partition.
func logStartOf(c *core.Cluster, st store.Store, p dsv.Partition) (at meta.LogStart) {
	c.T.Helper()
	view(c, st, func(tx store.Txn) (err error) {
		at, err = state.LogStartOf(tx, p)
		return err
	})
	return at
}

// sameSnapshot waits until two nodes are at the same offset of a partition, and compares their snapshots.
func sameSnapshot(c *core.Cluster, a, b *core.Node, p dsv.Partition) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		x, y := logStartOf(c, a.Store, p), logStartOf(c, b.Store, p)
		if x.Next != y.Next {
			return fmt.Errorf("%s is at %d, and %s at %d", a.ID, x.Next, b.ID, y.Next)
		}
		if x != y {
			c.T.Errorf("%s has the state %v, and %s %v", a.ID, x, b.ID, y)
		}
		return nil
	})
}

func logConfig(c *core.Cluster) commitlog.Config { return c.LogConfig("tool", dsv.NewIncarnation()) }

// making is a new log as dsvctl log rebuild makes it.
type making struct {
	*commitlog.Log
	generation      int
	beside          func(dsv.Partition) // writes before the snapshot of a partition
	keys            [][]byte            // of the members, if they get new ones
	unauthenticated bool                // he can copy CONFIGs, and sign nothing
	otherKey        []byte              // changes the key of the log that the operator signs for
}

func begin(c *core.Cluster, after int) making {
	c.T.Helper()
	cfg := logConfig(c)
	cfg.Generation = after
	l, g, err := recovery.BeginGeneration(ctx, cfg, c.Config(), c.Operator, 0)
	c.Must(err)
	c.T.Cleanup(func() { _ = l.Close() })
	return making{Log: l, generation: g}
}

// fill writes what a store has, but for some partitions.
func (m making) fill(c *core.Cluster, st store.Store, but ...dsv.Partition) {
	c.T.Helper()
	view(c, st, func(tx store.Txn) error {
		configs, err := control.Configs(tx)
		c.Must(err)
		now, _, err := meta.ReadConfig(tx, commitlog.Control)
		c.Must(err)
		next := now
		next.Generation, next.Starts = m.generation, nil
		if m.keys != nil {
			next.MemberKeys = m.keys
		}
		for _, p := range m.Partitions() {
			next.Starts = append(next.Starts, logStartOf(c, st, p))
		}
		pb, err := next.Sign(c.Operator, now)
		c.Must(err)
		for _, p := range m.Partitions() {
			if slices.Contains(but, p) {
				continue
			}
			for _, x := range append(configs, pb) {
				c.AppendAs(m.Log, p, &metapb.Record{Body: &metapb.Record_Config{Config: x}})
			}
			if p == commitlog.Control && !m.unauthenticated {
				key := dsv.SecretOf(slices.Concat(logConfig(c).Key.Reveal(), m.otherKey))
				c.AppendAs(m.Log, p, &metapb.Record{Body: &metapb.Record_Setting{Setting: recovery.FilledSetting(next, c.Operator, key, m.keys != nil)}})
			}
			if m.beside != nil {
				m.beside(p)
			}
			sums, err := state.SnapshotSums(tx, p, state.NoPause)
			c.Must(err)
			c.Must(state.EachChunk(tx, p, sums, func(chunk *metapb.Chunk) error {
				c.AppendAs(m.Log, p, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}})
				return nil
			}))
		}
		return nil
	})
}

func newest(c *core.Cluster, want int) {
	c.T.Helper()
	if g, err := recovery.NewestGeneration(ctx, logConfig(c), meta.Config{}); err != nil || g != want {
		c.T.Errorf("the newest log is %d (%v), want %d", g, err, want)
	}
}

func follow(c *core.Cluster, n *core.Node) {
	c.T.Helper()
	if n.Store == nil {
		n.Store = badger.OpenMemory()
	}
	_, err := recovery.Follow(ctx, n.Store, logConfig(c), slog.New(slog.DiscardHandler))
	c.Must(err)
}

func read(c *core.Cluster, n *core.Node, want string) {
	c.T.Helper()
	f, err := n.Gateway.Secrets.Get(ctx, n.Session(), core.Path("app", "K"), dsv.ReadOptions{})
	if err != nil || string(f.Value.Reveal()) != want {
		c.T.Errorf("%s reads %s, %v; want %s", n.ID, f.Value.Reveal(), err, want)
	}
}

// write stores a secret through the first of some nodes, and waits for the others.
func write(c *core.Cluster, key, value string, nodes ...*core.Node) {
	c.T.Helper()
	w, err := nodes[0].Put(core.Path("app", key), value)
	c.Must(err)
	for _, n := range nodes {
		n.Applied(0, w.Position.Offset)
	}
}

// The log is rebuilt twice while a node is off. It follows the newest one, and so does a node with an empty disk. A
// token that was revoked stays so, also where the settings are damaged later.
func TestLogRebuiltTwice(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, b, b2, off := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
		_, gone := c.Grant("gone", auth.Read, "")
		write(c, "K", "old", a, b, b2, off)
		off.Stop()
		write(c, "K", "new", a, b, b2)
		revoked := c.Append(commitlog.Control, c.Signed(auth.Revocation(gone)))
		a.Applied(commitlog.Control, revoked)
		b.Applied(commitlog.Control, revoked)
		for _, n := range c.Nodes {
			n.Stop()
		}
		for g := range 2 {
			m := begin(c, g)
			newest(c, g)
			m.fill(c, a.Store)
			newest(c, g+1)
			follow(c, a)
		}
		c.Must(b2.Store.Close())
		b2.Store = nil
		for _, n := range c.Nodes {
			follow(c, n)
			n.Start()
		}
		for _, n := range c.Nodes {
			n.Ready()
			read(c, n, "new")
			if n.Rep.Partitions.Tokens().Has(gone) {
				t.Errorf("%s knows a token that was revoked", n.ID)
			}
		}
		write(c, "K", "newer", a, b, b2, off)

		a.Crash()
		tx, err := a.Store.Begin(ctx, store.ReadWriteReserve)
		c.Must(err)
		rows, _, err := tx.Scan([]byte("dtoken:"), store.Page{Limit: 1})
		c.Must(err)
		_, err = tx.Delete(rows[0].Key)
		c.Must(errors.Join(err, tx.Commit()))
		if err := a.Open(a.Config()); !errors.Is(err, replica.ErrSettingsDamaged) {
			t.Fatalf("it starts with damaged settings, or says %v", err)
		}
		follow(c, a)
		a.Start()
		a.Ready()
		read(c, a, "newer")
		sameSnapshot(c, a, b, commitlog.Control)
	})
}

// No offset of one log is used again in another. So a node that was off while the log was rebuilt without its newest
// records does not take what it has for newer, and nobody waits for what is lost.
func TestOffsetsOfTwoLogs(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, b, b2, off := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
		write(c, "K", "old", a, b, b2, off)
		for _, n := range c.Nodes[:3] {
			n.Stop()
		}
		var lost int64
		for range 100 {
			lost = c.Append(0, &metapb.Record{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}})
		}
		off.Applied(0, lost)
		off.Stop()
		begin(c, 0).fill(c, a.Store)
		for _, n := range c.Nodes[:3] {
			follow(c, n)
			n.Start()
		}
		for _, n := range c.Nodes[:3] {
			n.Ready()
		}
		w, err := a.Put(core.Path("app", "K"), "new")
		c.Must(err)
		off.Start() // the old log is still there
		time.Sleep(time.Second)
		for name, o := range map[string]dsv.ReadOptions{"strict": {}, "from a place": {MinPosition: &w.Position}} {
			if f, err := off.Gateway.Secrets.Get(ctx, off.Session(), core.Path("app", "K"), o); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
				t.Errorf("%s: a node that follows the old log reads %s, %v", name, f.Value.Reveal(), err)
			}
		}
		if _, err := off.Gateway.Secrets.History(ctx, off.Session(), core.Path("app", "K"), dsv.ReadOptions{}); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
			t.Errorf("it tells a history: %v", err)
		}
		f, err := a.Gateway.Secrets.Get(ctx, a.Session(), core.Path("app", "K"), dsv.ReadOptions{MinPosition: &dsv.Position{Offset: lost}})
		if err != nil || string(f.Value.Reveal()) != "new" {
			t.Errorf("from a place that is lost: %s, %v", f.Value.Reveal(), err)
		}
	})
}

// Of two operators who rebuild the log at the same time, one at most succeeds. What others write into topics of such
// names says nothing.
func TestTwoRebuildTheLog(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		for _, n := range c.Nodes {
			n.Stop()
		}
		st := c.Nodes[0].Store
		made := logConfig(c)
		made.Generation = 1
		c.Must(commitlog.Init(ctx, made)) // by who runs Kafka
		first := begin(c, 0)
		if first.generation != 1 {
			t.Errorf("the topics that are there are not used, but those of %d", first.generation)
		}
		second := begin(c, 0)
		first.fill(c, st)
		newest(c, 0)
		second.fill(c, st)
		newest(c, second.generation)
		cfg := logConfig(c)
		if _, _, err := recovery.BeginGeneration(ctx, cfg, c.Config(), c.Operator, 0); !errors.Is(err, recovery.ErrConcurrentRebuild) {
			t.Errorf("a third one begins: %v", err)
		}

		cfg.Generation = 7 // whoever has the key of the log, and none of the operator's
		c.Must(commitlog.Init(ctx, cfg))
		l, err := commitlog.Open(ctx, cfg)
		c.Must(err)
		defer l.Close()
		c.AppendAs(l, commitlog.Control, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: &metapb.Chunk{Last: true}}})
		newest(c, second.generation)
	})
}

// A node that has begun to install a snapshot serves none, and begins again.
func TestPartOfASnapshot(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		write(c, "K", "v", a, b)
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, a.Store)
		c.Must(state.SetGeneration(ctx, b.Store, state.Generation{Number: 1}, true))
		c.Must(state.DropSnapshot(ctx, b.Store, 0))
		s := recovery.Source{Host: core.Follows(false), Store: b.Store, ClusterID: c.Config().ClusterID, Partitions: 1}
		if r, err := s.Report(); err == nil {
			t.Errorf("it gives %+v", r)
		}
		follow(c, b)
		sameSnapshot(c, a, b, 0)
	})
}

// The new log is lost as well, while a node loads its snapshots from there: it does not wait for the rest.
func TestLostWhileANodeReadsIt(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, c.Nodes[0].Store, 0) // as if that partition was still to be read
		st := badger.OpenMemory()
		defer st.Close()
		time.AfterFunc(time.Second, func() { c.Must(faults.Recreate(c.Broker, "test.log.1")) })
		if g, err := recovery.Follow(ctx, st, logConfig(c), slog.New(slog.DiscardHandler)); err == nil {
			t.Errorf("it follows %+v", g)
		}
	})
}

// A backup that is cut short or altered is refused, and leaves nothing that the next one does not
// replace. A node that has a store keeps it.
func TestBackup(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		n := c.Nodes[0]
		key := dsv.SecretOf(bytes.Repeat([]byte{7}, 32))
		s := recovery.Source{Host: core.Follows(false), Store: n.Store, ClusterID: c.Config().ClusterID, Partitions: 1,
			Backup: recovery.Backup{Cluster: "test", Node: n.ID, Key: key, Member: n.Config().MemberKey, Shares: func() ([]byte, error) { return []byte("shares"), nil }}}
		backup := func(key, value string) (string, meta.LogStart) {
			write(c, key, value, n)
			var b bytes.Buffer
			c.Must(s.SendBackup(&b))
			path := filepath.Join(t.TempDir(), "b")
			c.Must(os.WriteFile(path, b.Bytes(), 0o600))
			if err := check(&b); err != nil {
				t.Errorf("a good one: %v", err)
			}
			return path, logStartOf(c, n.Store, 0)
		}
		older, offset := backup("A", "a")
		newer, _ := backup("B", "b")
		whole, err := os.ReadFile(newer)
		c.Must(err)
		head := 4 + int(binary.BigEndian.Uint32(whole))
		st := badger.OpenMemory()
		defer st.Close()
		for name, bad := range map[string][]byte{
			"cut in the end": whole[:len(whole)-1], "cut in the rows": whole[:head+100], "cut behind the header": whole[:head], "empty": nil,
			"altered": append(append(bytes.Clone(whole[:head+50]), whole[head+50]^1), whole[head+51:]...),
		} {
			if err := check(bytes.NewReader(bad)); err == nil {
				t.Errorf("%s: it passes for whole", name)
			}
			path := filepath.Join(t.TempDir(), "bad")
			c.Must(os.WriteFile(path, bad, 0o600))
			if err := recovery.Restore(ctx, path, st, key); err == nil && name != "cut in the end" { // all rows are there
				t.Errorf("%s: it is restored", name)
			}
		}
		if err := recovery.Restore(ctx, newer, st, dsv.SecretOf(make([]byte, 32))); err == nil {
			t.Error("it is restored with another key")
		}
		c.Must(recovery.Restore(ctx, newer, st, key)) // and then the operator finds that it was the wrong one
		c.Must(recovery.Restore(ctx, older, st, key))
		if now := logStartOf(c, st, 0); now != offset {
			t.Errorf("the store has %v, and the backup %v", now, offset)
		}
		tx, err := st.Begin(ctx, store.ReadWrite)
		c.Must(err)
		c.Must(errors.Join(tx.Put([]byte("rh"), nil), tx.Commit()))
		var b bytes.Buffer
		s.Store = st
		c.Must(s.SendBackup(&b))
		if h, err := recovery.NewReader(&b); err != nil || h.Missing != 1 {
			t.Errorf("a node lacks a shard, and its backup says %v, %v", h, err)
		}
		if _, err := recovery.Follow(ctx, st, logConfig(c), slog.New(slog.DiscardHandler)); err == nil {
			t.Error("it goes on with the log that there was before the backup")
		}
		if err := recovery.Restore(ctx, older, n.Store, key); err == nil {
			t.Error("a backup replaces the store of a node")
		}
	})
}
