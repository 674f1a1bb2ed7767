package core

import (
	"context"
	"crypto/ed25519"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

const brokerHost = "10.0.1.1"

// Options of a cluster. The zero value is five nodes, 3 of 5, w = 4, one
// partition, stores in memory.
type Options struct {
	Nodes       int
	NonMembers  int // so many of the last nodes are not members yet, and are not started
	Quorum      dsv.Quorum
	Partitions  int
	Disk        bool         // Badger in directories of the test, and the log too: see RollBackLog
	Level       format.Level // the format level of log records; 0 is the newest
	OwnAudience bool
	StagedBytes int64
	KeepLog     time.Duration
	// Stopped leaves the nodes unstarted: a test starts those it wants.
	Stopped bool
	// Repair starts the scans for missing shards. Read repair is always on.
	Repair        bool
	TriggerBuffer int
	Timeout       time.Duration // of requests, default 4 s
	// Log receives the nodes' log lines. Set it to os.Stderr to investigate a failure.
	Log io.Writer
}

// Cluster is a set of nodes that share one log.
type Cluster struct {
	T            testing.TB
	Net          *memnet.Net // between nodes, and to the broker
	Broker       *faults.Broker
	PeerRequests atomic.Int64 // requests between nodes
	NoPulls      atomic.Bool  // all nodes refuse pulls, as those of release 0.4 do, so one that is cut from the log lags
	Nodes        []*Node
	Token        dsv.Secret // of a caller who may do everything
	Admin        auth.Token // signs settings
	// Operator is the key that has signed CONFIG.
	Operator ed25519.PrivateKey

	opt  Options
	conf meta.Config
	key  dsv.Secret
	dir  string
	log  *slog.Logger
	raw  *commitlog.Log
	inc  dsv.Incarnation // of raw
}

// New starts a cluster inside the bubble of t; it ends with the test.
func New(t testing.TB, opt Options) *Cluster {
	t.Helper()
	if opt.Nodes == 0 {
		opt.Nodes = 5
	}
	if opt.Quorum == (dsv.Quorum{}) {
		opt.Quorum = dsv.Quorum{K: 3, N: 5, W: 4}
	}
	opt.Partitions = max(opt.Partitions, 1)
	if opt.StagedBytes == 0 {
		opt.StagedBytes = 64 << 20
	}
	c := &Cluster{T: t, Net: memnet.New(), opt: opt,
		key: dsv.SecretOf(make([]byte, 32)), inc: dsv.NewIncarnation(), log: slog.New(slog.DiscardHandler)}
	if opt.Log != nil {
		c.log = slog.New(slog.NewTextHandler(opt.Log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	if opt.Disk {
		c.dir = t.TempDir()
	}
	c.startBroker()
	for i := range opt.Nodes {
		c.Nodes = append(c.Nodes, &Node{c: c, ID: dsv.NodeID("n" + strconv.Itoa(i+1)), Host: "10.0.0." + strconv.Itoa(i+1)})
	}
	t.Cleanup(c.close)
	c.setUp()
	if !opt.Stopped {
		members := c.Nodes[:opt.Nodes-opt.NonMembers]
		for _, n := range members {
			n.Start()
		}
		for _, n := range members {
			n.Ready()
		}
	}
	return c
}

// setUp makes topics, CONFIG and a token, as `dsvctl init` does.
func (c *Cluster) setUp() {
	public, operator, err := ed25519.GenerateKey(nil)
	c.Must(err)
	c.Operator = operator
	c.conf = meta.Config{Cluster: "test", Members: c.Members()[:c.opt.Nodes-c.opt.NonMembers], Operators: [][]byte{public}, Q: c.opt.Quorum, Partitions: c.opt.Partitions}
	c.conf.Level = c.opt.Level
	c.conf.MemberKeys = c.memberKeys()[:c.opt.Nodes-c.opt.NonMembers]
	c.conf.OwnAudience = c.opt.OwnAudience
	config, err := c.conf.Sign(operator, meta.Config{})
	c.Must(err)
	cfg := c.LogConfig("raw", c.inc)
	c.Must(commitlog.Init(context.Background(), cfg))
	c.raw, err = commitlog.Open(context.Background(), cfg)
	c.Must(err)
	for _, p := range c.raw.Partitions() {
		c.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: config}})
	}
	c.Admin = auth.NewToken()
	founder, err := auth.Issue(c.Admin, auth.TokenRequest{Name: "administrator", Prefixes: []string{""}, Verbs: auth.Admin.Names()})
	c.Must(err)
	auth.SignAs(auth.Operator, operator, c.conf.ID(), founder)
	c.Append(commitlog.Control, &metapb.Record{Body: &metapb.Record_Setting{Setting: founder}})
	c.Token, _ = c.Grant("everything", auth.AllVerbs, "")
}

func (c *Cluster) memberKeys() (keys [][]byte) {
	for _, n := range c.Nodes {
		keys = append(keys, c.memberKey(n.ID).Public().(ed25519.PublicKey))
	}
	return keys
}

// Config returns the newest CONFIG that this Cluster has written to the log.
func (c *Cluster) Config() meta.Config { return c.conf }

// Members are the ids of all nodes.
func (c *Cluster) Members() (ids []dsv.NodeID) {
	for _, n := range c.Nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// Grant appends a token and returns its text and id. Nodes apply it as they
// read on.
func (c *Cluster) Grant(name string, verbs auth.Verb, prefixes ...string) (text dsv.Secret, id string) {
	c.T.Helper()
	tok := auth.NewToken()
	s, err := auth.Issue(tok, auth.TokenRequest{Name: name, Prefixes: prefixes, Verbs: verbs.Names()})
	c.Must(err)
	c.Append(commitlog.Control, c.Signed(s))
	return tok.Text(), tok.ID
}

// Signed returns the log record of a setting, signed with the admin token. If the setting creates an admin token, the
// operator signs it.
func (c *Cluster) Signed(s *metapb.Setting) *metapb.Record {
	c.Admin.Sign(auth.SigningScope(s, c.conf.Scope()), s)
	appoints := func(verb string) bool { return verb == auth.Admin.String() || verb == auth.Manage.String() }
	if t := new(metapb.Token); proto.Unmarshal(s.Value, t) == nil && slices.ContainsFunc(t.Verbs, appoints) {
		auth.SignAs(auth.Operator, c.Operator, auth.SigningScope(s, c.conf.Scope()), s)
	}
	return &metapb.Record{Version: 1, Body: &metapb.Record_Setting{Setting: s}}
}

// Signer returns a signer that acts for the caller with this token, as that caller's gateway does.
func (c *Cluster) Signer(text dsv.Secret) *auth.Signer {
	c.T.Helper()
	tok, err := auth.ParseToken(text.Reveal())
	c.Must(err)
	return auth.NewSigner(c.conf.ClusterID, tok)
}

// RevokeToken appends the removal of a token.
func (c *Cluster) RevokeToken(id string) { c.Append(commitlog.Control, c.Signed(auth.Revocation(id))) }

// LogConfig returns the log configuration for a process on a host.
func (c *Cluster) LogConfig(host string, inc dsv.Incarnation) commitlog.Config {
	return commitlog.Config{Brokers: c.Broker.Addrs(), Dial: c.Net.DialFrom(host), Cluster: "test", ClusterID: c.conf.ClusterID,
		Partitions: c.opt.Partitions, Key: c.key, Incarnation: inc, Logger: c.log}
}

// Append appends a record to the log under the test's own incarnation, and returns its offset.
func (c *Cluster) Append(p dsv.Partition, rec *metapb.Record) int64 {
	c.T.Helper()
	return c.AppendAs(c.raw, p, rec)
}

// AppendAs is Append through another log.
func (c *Cluster) AppendAs(l *commitlog.Log, p dsv.Partition, rec *metapb.Record) int64 {
	c.T.Helper()
	body, err := meta.Encode(rec)
	c.Must(err)
	type result struct {
		offset int64
		err    error
	}
	done := make(chan result, 1)
	c.Must(l.Append(p, body, func(off int64, err error) { done <- result{off, err} }))
	r := <-done
	c.Must(r.err)
	return r.offset
}

// OpenLog opens one more log under an incarnation, as an outsider who has the cluster's log key. It is closed when the
// test ends.
func (c *Cluster) OpenLog(name string, inc dsv.Incarnation) *commitlog.Log {
	l, err := commitlog.Open(context.Background(), c.LogConfig(name, inc))
	c.Must(err)
	c.T.Cleanup(func() { _ = l.Close() })
	return l
}

// RecreateTopic deletes the topic of a partition and creates it again, empty.
func (c *Cluster) RecreateTopic(p dsv.Partition) {
	c.Must(faults.RecreateTopic(c.Broker, "test", p))
}

// LoseRecords makes the log lose a record that no node has read.
func (c *Cluster) LoseRecords(p dsv.Partition) {
	c.T.Helper()
	for i := range c.Nodes {
		c.CutLog(i)
	}
	c.AppendBarrier(p)
	topic, part := "test.log", int32(p)
	if p == commitlog.Control {
		topic, part = "test.control", 0
	}
	c.Must(c.Broker.Fake().DeleteRecords(topic, part, c.AppendBarrier(p)))
	for i := range c.Nodes {
		c.ResetLog(i) // the answer under way is lost
		c.HealLog(i)
	}
}

func (c *Cluster) startBroker() {
	cfg := commitlog.BrokerConfig{Memory: !c.opt.Disk, Listen: brokerHost + ":9092", NetListen: c.Net.Listen}
	if c.opt.Disk {
		cfg.DataDir = filepath.Join(c.dir, "log")
	}
	var err error
	c.Broker, err = faults.StartBroker(cfg)
	c.Must(err)
}

// RollBackLog makes the log lose all that f writes to it, as when an old copy of its disk is put back. The nodes have
// already read those records.
func (c *Cluster) RollBackLog(f func()) {
	c.T.Helper()
	at, old := filepath.Join(c.dir, "log"), filepath.Join(c.dir, "old")
	c.Must(c.Broker.Close())
	c.Must(os.CopyFS(old, os.DirFS(at)))
	c.startBroker()
	f()
	c.Must(c.Broker.Close())
	c.Must(os.RemoveAll(at))
	c.Must(os.Rename(old, at))
	c.startBroker()
}

// AppendBarrier appends a barrier, which advances the clocks of a partition, and returns its offset.
func (c *Cluster) AppendBarrier(p dsv.Partition) int64 {
	return c.Append(p, &metapb.Record{Version: 1, Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}})
}

// Must ends the test on an error.
func (c *Cluster) Must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// Eventually waits on simulated time until f returns nil.
func (c *Cluster) Eventually(limit time.Duration, f func() error) {
	c.T.Helper()
	end := time.Now().Add(limit)
	for {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			c.T.Fatalf("after %v: %v", limit, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// Cut stops both directions between two nodes, Heal undoes it.
func (c *Cluster) Cut(i, j int)  { c.Net.CutBoth(c.Nodes[i].Host, c.Nodes[j].Host) }
func (c *Cluster) Heal(i, j int) { c.Net.HealBoth(c.Nodes[i].Host, c.Nodes[j].Host) }

// CutLog lets nothing pass between a node and the log, HealLog undoes it. A
// node that is cut for a second finds the log silent.
func (c *Cluster) CutLog(i int)  { c.Net.CutBoth(c.Nodes[i].Host, brokerHost) }
func (c *Cluster) HealLog(i int) { c.Net.HealBoth(c.Nodes[i].Host, brokerHost) }

// DelayLog makes everything between a node and the log take d each way.
func (c *Cluster) DelayLog(i int, d time.Duration) {
	c.Net.DelayBoth(c.Nodes[i].Host, brokerHost, d)
}

// ResetLog breaks a node's connections to the log.
func (c *Cluster) ResetLog(i int) { c.Net.Reset(c.Nodes[i].Host, brokerHost) }

// Path returns the path of a key in a namespace.
func Path(ns, key string) dsv.Path {
	p, err := dsv.ParsePath(ns, key)
	if err != nil {
		panic(err)
	}
	return p
}

func (c *Cluster) storeDir(n *Node) string { return filepath.Join(c.dir, string(n.ID)) }

func (c *Cluster) close() {
	for i := range c.Nodes {
		c.HealLog(i)
		for j := range i {
			c.Heal(i, j)
		}
	}
	for _, n := range c.Nodes {
		n.Stop()
		n.dropStore()
	}
	if c.raw != nil {
		_ = c.raw.Close()
	}
	if c.Broker != nil {
		_ = c.Broker.Close()
	}
}
