package query_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
)

var ctx = context.Background()

// faulty is a volume whose files fail or hang on demand.
type faulty struct {
	chain.Volume
	fails, writeHangs, syncHangs atomic.Bool
	writes, syncs                atomic.Int64
}

type faultyFile struct {
	chain.File
	v *faulty
}

func (v *faulty) Open(name string) (chain.File, error) {
	f, err := v.Volume.Open(name)
	return faultyFile{f, v}, err
}

func (f faultyFile) WriteAt(b []byte, offset int64) (int, error) {
	for f.v.writeHangs.Load() {
		time.Sleep(time.Second)
	}
	if f.v.fails.Load() {
		return 0, syscall.EIO
	}
	f.v.writes.Add(1)
	return f.File.WriteAt(b, offset)
}

func (f faultyFile) Sync() error {
	for f.v.syncHangs.Load() {
		time.Sleep(time.Second)
	}
	f.v.syncs.Add(1)
	return f.File.Sync()
}

type node struct {
	*audit.Log
	cfg    audit.Config
	volume *faulty
	key    byte
	down   bool
	lie    func(*auditpb.Response)
}

func (n *node) start() {
	n.Log = audit.New(n.cfg)
	n.Open(dsv.SecretOf(bytes.Repeat([]byte{n.key}, 32)))
}

// whileStopped restarts the node around a change.
func (n *node) whileStopped(change func()) {
	n.Close()
	time.Sleep(time.Second)
	change()
	n.start()
}

func (n *node) snapshot() chain.Volume {
	copied := chain.NewMemory()
	for _, name := range crypt.Must(n.volume.List()) {
		_ = copied.Store(name, crypt.Must(n.volume.Load(name)))
	}
	return copied
}

// cluster has the audit logs of five nodes, without the rest of a node.
type cluster struct {
	t     testing.TB
	nodes map[dsv.NodeID]*node
	scope audit.Scope
	mu    sync.Mutex // see set

	keep     time.Duration
	removed  []dsv.NodeID
	replaced map[dsv.NodeID]bool // members with a new store
	written  time.Time           // of the first secret

	changedAt time.Time // of the secret whose readers are asked for
}

const keep = 48 * time.Hour

func newCluster(t testing.TB, change func(*node)) *cluster {
	c := &cluster{t: t, nodes: map[dsv.NodeID]*node{}, scope: scopeOf(""), keep: keep, replaced: map[dsv.NodeID]bool{}}
	for _, id := range c.Members() {
		n := &node{volume: &faulty{Volume: chain.NewMemory()}}
		n.cfg = audit.Config{
			Node: id, Cluster: "c", MemberKey: dsv.SecretOf(crypt.Sum([]byte(id))), Logger: slog.New(slog.DiscardHandler),
			Volume: n.volume, Detached: func() bool { return false }, Room: func() bool { return true },
			Keep: keep, MaxBytes: 4 << 30, Level: func() format.Level { return format.Newest },
		}
		if change != nil {
			change(n)
		}
		n.start()
		t.Cleanup(func() { n.Close() })
		c.nodes[id] = n
	}
	return c
}

func bubble(t *testing.T, change func(*node), test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCluster(t, change)) })
}

// set changes the cluster, or how a node answers, while the nodes ask each other.
func (c *cluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *cluster) Members() []dsv.NodeID {
	all := []dsv.NodeID{"n1", "n2", "n3", "n4", "n5"}
	return slices.DeleteFunc(all, func(id dsv.NodeID) bool { return slices.Contains(c.Removed(), id) })
}

func (c *cluster) Removed() []dsv.NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.removed
}

func (c *cluster) HasOriginalStore(id dsv.NodeID) (original, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.replaced[id], true
}

func (c *cluster) FirstWrite() (micros int64, known bool) { return c.written.UnixMicro(), true }

func (c *cluster) KeyOf(id dsv.NodeID) []byte {
	return ed25519.NewKeyFromSeed(crypt.Sum([]byte(id)))[32:]
}

func (c *cluster) Query(ctx context.Context, id dsv.NodeID, q *auditpb.Request) (*auditpb.Response, error) {
	n := c.nodes[id]
	c.mu.Lock()
	down, lie := n.down, n.lie
	c.mu.Unlock()
	if down {
		return nil, errors.New("down")
	}
	response, err := n.Serve(ctx, c, c.scope, q)
	if err == nil && lie != nil {
		response = proto.CloneOf(response)
		lie(response)
	}
	return response, err
}

func (c *cluster) query() *query.Query {
	version := func(_ dsv.Path, set dsv.ShareSet, _ uint64) (uint64, string) {
		return uint64(set.Op), dsv.VersionCurrent
	}
	return query.New(query.Config{Cluster: c, Scope: c.scope, ClusterID: "c", K: 3, Keep: c.keep, Version: version})
}

func readOf(caller, namespace, key string) audit.Entry {
	return audit.Entry{
		Operation: dsv.AuditRead,
		Caller:    audit.Caller{ID: "token:" + caller, Name: caller, Account: "token:" + caller},
		Path:      crypt.Must(dsv.ParsePath(namespace, key)),
		Set:       dsv.ShareSet{Op: 1},
	}
}

func (c *cluster) record(id dsv.NodeID, e audit.Entry) {
	if err := c.nodes[id].Record(e); err != nil {
		c.t.Fatal(err)
	}
}

// give has holders record that n1 gets their shards.
func (c *cluster) give(e audit.Entry, holders ...dsv.NodeID) {
	e.GivenTo, e.Operation, e.Outcome, e.Address = "n1", dsv.AuditRead, "", ""
	for _, id := range holders {
		c.record(id, e)
	}
}

// fetch is what an honest n1 and three holders record.
func (c *cluster) fetch(e audit.Entry) {
	c.give(e, "n1", "n2", "n3")
	c.record("n1", e)
}

var reads = dsv.AuditFilter{Operation: dsv.AuditRead}

// events reads all pages.
func (c *cluster) events(f dsv.AuditFilter, limit int) (all []dsv.AuditEvent) {
	for after := ""; ; {
		page := crypt.Must(c.query().Events(ctx, f, after, limit))
		all, after = append(all, page.Events...), page.Next
		if after == "" {
			return all
		}
	}
}

func same[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %v\nwant %v", what, got, want)
	}
}

// scopeOf returns the scope of a caller who may audit what a pattern covers.
func scopeOf(pattern string) audit.Scope {
	return audit.ScopeOf(auth.CallerWith([]dsv.Rule{{Prefix: pattern, Verbs: auth.Audit.Names()}}))
}
