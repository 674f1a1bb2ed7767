package rebuild

import (
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Two nodes are away, and one of the others says that it comes from a backup.
func TestLiarSaysRestored(t *testing.T) {
	said := func(id dsv.NodeID, next int64, sum byte, restored bool) *reported {
		at := meta.LogStart{Next: next, Sum: [32]byte{sum}}
		return &reported{source: blank{}, Client: recovery.Client{ID: id}, Report: recovery.Report{Starts: []meta.LogStart{at, at}, Configs: make([][]byte, 1), Restored: restored}}
	}
	dead := &reported{err: recovery.ErrStoreNotOpen}
	for _, lie := range []bool{false, true} {
		out := new(strings.Builder)
		r := &rebuild{dir: &setup.Directory{Out: out, Topology: setup.Topology{Nodes: make([]setup.Node, 5), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}}}}
		_, from, _, err := r.chooseSnapshots(t.Context(), []*reported{said("n1", 900, 0, false), said("n2", 900, 0, false), dead, dead, said("n5", 1, 6, lie)}, false)
		if err == nil {
			t.Errorf("restored=%v, no --newest: secrets of %s, settings of %s\n%s", lie, ids(from[0]), ids(from[1]), out)
		}
	}
}

// The liar's settings have revision 0, so that it could found the first administrator of a restored cluster.
func TestLiarFoundsAnAdministrator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c, k := t.Context(), core.New(t, core.Options{}), core.Path("app", "K")
		conf := c.Config()
		id := conf.ClusterID
		_, err := c.Nodes[0].Put(k, "crown jewel")
		c.Must(err)
		time.Sleep(2 * time.Second)
		for _, n := range c.Nodes {
			n.Stop()
		}
		tx, err := c.Nodes[4].Store.Begin(ctx, store.ReadWrite) // n5 changes its own store
		c.Must(err)
		own, _, _ := meta.ReadConfig(tx, commitlog.Control)
		c.Must(core.DeletePrefix(tx, "d"))
		a, b := sha256.Sum256(append([]byte("c"), own.Sum[:]...)), sha256.Sum256(append([]byte("r"), make([]byte, 8)...))
		subtle.XORBytes(a[:], a[:], b[:])
		c.Must(tx.Put([]byte("rp"), make([]byte, 16)))
		c.Must(tx.Put([]byte("rq"), a[:]))
		c.Must(tx.Commit())
		out := new(strings.Builder)
		r := &rebuild{dir: &setup.Directory{Out: out, Topology: setup.Topology{Nodes: make([]setup.Node, 5), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}}}}
		r.dir.Topology.Cluster.ID = id
		var nodes []*reported
		for _, n := range c.Nodes {
			s := recovery.Source{Store: n.Store, ClusterID: id, Partitions: 1, Host: core.Follows(false)}
			rep, err := s.Report()
			nodes = append(nodes, &reported{Client: recovery.Client{ID: n.ID}, Report: rep, err: err, source: &s})
		}
		nodes[2].err, nodes[3].err, nodes[4].Restored, r.restoring = recovery.ErrStoreNotOpen, recovery.ErrStoreNotOpen, true, true
		snapshotIDs, from, _, err := r.chooseSnapshots(t.Context(), nodes, false)
		c.Must(err)
		// The steps of rebuild, without TLS.
		var l newLog
		l.configs, l.now, err = r.closedChain(r.answered(nodes), c.Operator)
		c.Must(err)
		c.Must(l.begin(ctx, c.LogConfig("tool", dsv.NewIncarnation()), c.Operator))
		defer l.Close()
		issue := func(tok auth.Token, v auth.Verb) *metapb.Setting {
			s, err := auth.Issue(tok, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: v.Names()})
			c.Must(err)
			return s
		}
		admin, reader := auth.NewToken(), auth.NewToken() // n5 appends these with the log key
		for _, s := range []*metapb.Setting{issue(admin, auth.Admin), issue(reader, auth.AllVerbs)} {
			admin.Sign(id, s)
			c.Must(logio.AppendSetting(ctx, l.Log, s))
		}
		next := l.now
		next.Generation, next.Starts = l.cfg.Generation, snapshotIDs
		pb, err := next.Sign(c.Operator, l.now)
		c.Must(err)
		for i, p := range l.Partitions() {
			for _, x := range append(l.configs, pb) {
				c.Must(setuptest.AppendConfig(ctx, l.Log, x, p))
			}
			if p == commitlog.Control {
				s := issue(c.Admin, auth.Admin)
				auth.SignAs(auth.Operator, c.Operator, next.ID(), s)
				c.Must(logio.AppendSetting(ctx, l.Log, s))
				c.Must(logio.AppendSetting(ctx, l.Log, recovery.FilledSetting(next, c.Operator, c.LogConfig("tool", dsv.NewIncarnation()).Key, false)))
			}
			tx, err := c.Nodes[from[i][0].ID[1]-'1'].Store.Begin(ctx, store.ReadOnly)
			c.Must(err)
			sums, err := state.SnapshotSums(tx, p, state.NoPause)
			c.Must(err)
			c.Must(state.EachChunk(tx, p, sums, func(chunk *metapb.Chunk) error {
				_, err := state.ValidateChunk(p, chunk, l.configs, l.now, l.now.Generation+1)
				c.AppendAs(l.Log, p, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}})
				return err
			}))
			_ = tx.Abort()
		}
		for _, n := range c.Nodes {
			_, err := recovery.Follow(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()), slog.New(slog.DiscardHandler))
			c.Must(err)
			n.Start()
		}
		time.Sleep(15 * time.Second)
		n := c.Nodes[0]
		s, err := n.Gateway.Auth.Authenticate(ctx, reader.Text())
		if dsv.KindOf(err) == dsv.KindUnauthenticated {
			return
		}
		c.Must(err)
		f, err := n.Gateway.Secrets.Get(ctx, s, k, dsv.ReadOptions{})
		t.Errorf("n5's own token reads %q at n1 (%v); the tool said:\n%s", f.Value.Reveal(), err, out)
	})
}
