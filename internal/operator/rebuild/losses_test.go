package rebuild

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

func rowsOf(n *core.Node) (all []*metapb.Chunk) {
	n.View(func(tx store.Txn) error {
		return state.EachBackupChunk(tx, func(p *metapb.Chunk) error { all = append(all, p); return nil })
	})
	return all
}

// restarted is a node that has these rows, and knows of no damage.
func restarted(t *testing.T, as recovery.Client, rows []*metapb.Chunk) *reported {
	st := badger.OpenMemory()
	for _, p := range rows {
		setuptest.Must(t, state.AddBackupChunk(t.Context(), st, p))
	}
	web := httptest.NewTLSServer(nil) // for its certificate
	l, err := tls.Listen("tcp", "127.0.0.1:0", web.TLS)
	setuptest.Must(t, err)
	member := identity.NewKey()
	s := &recovery.Source{Store: st, ClusterID: as.Cluster, Backup: recovery.Backup{Member: member}, Partitions: 1, Host: core.Follows(false)}
	done := make(chan bool)
	go func() {
		defer close(done)
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			recovery.Serve(conn.(*tls.Conn), func() {}, s, slog.New(slog.DiscardHandler))
		}
	}()
	t.Cleanup(func() { web.Close(); _ = l.Close(); <-done; _ = st.Close() })
	as.API, as.TLS, as.Member = l.Addr().String(), &tls.Config{InsecureSkipVerify: true}, setuptest.Public(member)
	r, err := s.Report()
	return &reported{Client: as, Report: r, err: err, source: &as}
}

// Kafka loses a write and a token, one node reads on far beyond their offsets, and all restart without a log.
func TestRebuildComparesRows(t *testing.T) {
	long.Only(t)
	var as recovery.Client
	var before, lost, far []*metapb.Chunk
	var token string
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		as = recovery.Client{Cluster: c.Config().ClusterID, Author: auth.Operator, Key: append([]byte(nil), c.Operator...)}
		put := func(key string) {
			c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(core.Path("app", key), time.Now().String()); return err })
			time.Sleep(time.Second)
		}
		put("OLD")
		put("SAFE")
		before = rowsOf(c.Nodes[0])
		c.Nodes[4].Stop()
		c.RollBackLog(func() {
			put("OLD")
			_, token = c.Grant("x", auth.Read, "")
			time.Sleep(time.Second)
			lost = rowsOf(c.Nodes[0])
			for _, n := range c.Nodes[:4] {
				n.Stop()
			}
		})
		c.Nodes[4].Start()
		for range 40 {
			c.AppendBarrier(0)
		}
		time.Sleep(10 * time.Second)
		far = rowsOf(c.Nodes[4])
	})
	for name, c := range map[string]struct {
		rows        [5][]*metapb.Chunk
		from, not   string
		says        []string
		needsNewest bool
	}{
		"k have the write":  {[5][]*metapb.Chunk{lost, lost, lost, lost, far}, "n1, n2, n3, n4", "may be lost", []string{"nothing is lost"}, false},
		"one has the write": {[5][]*metapb.Chunk{lost, far, far, far, far}, "n2, n3, n4, n5", "SAFE", []string{"a change of app:OLD", token}, true},
		"others are behind": {[5][]*metapb.Chunk{lost, before, before, before, before}, "n1", "app:", []string{token}, true},
	} {
		out := new(strings.Builder)
		r := &rebuild{dir: &setup.Directory{Out: out, Topology: setup.Topology{Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}}}}
		r.dir.Topology.Cluster.ID = as.Cluster
		var nodes []*reported
		for i, rows := range c.rows {
			as.ID = dsv.NodeID("n" + string(rune('1'+i)))
			nodes = append(nodes, restarted(t, as, rows))
		}
		if _, _, _, err := r.chooseSnapshots(t.Context(), nodes, false); c.needsNewest && err == nil {
			t.Errorf("%s: it goes on unasked", name)
		}
		_, from, _, err := r.chooseSnapshots(t.Context(), nodes, true)
		setuptest.Must(t, err)
		for _, words := range c.says {
			if text := out.String(); ids(from[0]) != c.from || !strings.Contains(text, words) || strings.Contains(text, c.not) {
				t.Errorf("%s: it takes the state of %s, and says:\n%s", name, ids(from[0]), text)
			}
		}
	}
}

// The control topic is damaged. Four nodes have read partition 0 to its end, and one claims a record more.
func TestLiarBeyondAClosedPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		loseASetting(c)
		r, out := closeCore(c)
		nodes := reportsOf(c)
		nodes[4].Starts[0].Next++
		_, from, _, err := r.chooseSnapshots(t.Context(), nodes, true)
		if err != nil || ids(from[0]) != "n1, n2, n3, n4" || !strings.Contains(out.String(), "n5  has not read") {
			t.Errorf("%v; it says:\n%s", err, out)
		}
	})
}

// No node confirms the new brokers, so the directory keeps the old ones.
func TestRefusedMoveKeepsTheTopology(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	err := moveLog(t.Context(), l.Dir, l.OperatorKey(1), []string{"elsewhere:9094"}, io.Discard)
	text, _ := os.ReadFile(l.Topology())
	if dsv.KindOf(err) != dsv.KindConflict || strings.Contains(string(text), "elsewhere") {
		t.Errorf("%v:\n%s", err, text)
	}
}

// One node has read a write that the others have only staged. Its snapshot is taken, so that write is no loss.
func TestAKeptWriteIsNotNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApart(t), core.Path("app", "KEPT")
		_, err := a.Nodes[0].Put(core.Path("app", "OLD"), "v")
		a.Must(err)
		time.Sleep(2 * time.Second)
		for i := 1; i < 5; i++ {
			a.CutLog(i)
		}
		_, err = a.Nodes[0].Put(k, "v")
		a.Must(err)
		time.Sleep(200 * time.Millisecond)
		nodes := a.stopAll()
		if len(nodes[1].Undecided) != 1 {
			t.Fatalf("n2 has staged %q", nodes[1].Undecided)
		}
		nodes[1].Undecided = append(nodes[1].Undecided, "app:OPEN")
		nodes[2].Unlisted = 7
		a.tool.trust = []string{"n1"}
		a.rebuild(nodes)
		if said := a.said.String(); a.read(1, k) != "v" || !strings.Contains(said, "may be lost: 7 more") || strings.Contains(said, "KEPT") || !strings.Contains(said, "app:OPEN") {
			t.Errorf("n2 reads %q, and the tool said:\n%s", a.read(1, k), said)
		}
	})
}
