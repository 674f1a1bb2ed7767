package core

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
)

// Node is one member. Its components, from Log to Gateway, exist only while it runs.
type Node struct {
	Key ed25519.PrivateKey // its member key, if it has got a new one

	c    *Cluster
	ID   dsv.NodeID
	Host string

	Store   store.Store // survives Stop and Crash, unless it is lost
	unclean atomic.Bool // the replica's scrubber clears it
	checked func()      // tells the store on disk

	Log     *commitlog.Log
	Pool    *peer.Pool
	Peers   *peer.Peers
	Rep     *replica.Replica
	Logins  *login.Service
	Holder  *holder.Holder
	Runner  *txn.Runner
	Repair  *repair.Repairer
	Gateway *gateway.Gateway
	inc     dsv.Incarnation

	running          atomic.Pointer[replica.Replica] // Rep, for other goroutines
	stopInfoExchange func()

	// AlterResponse, if set, changes the node's responses to other nodes.
	AlterResponse Hook[func(kind byte, answer []byte) []byte]
	// OnRequest, if set, is called with each request from another node.
	OnRequest Hook[func(kind byte, request []byte)]
	// FetchError, if set, is the node's answer to every fetch.
	FetchError Hook[error]
	// Describe adds to what the node reports about itself, if it is set.
	Describe Hook[func(*wire.Info)]
}

// Config is the replica's configuration, to be changed before Open.
func (n *Node) Config() replica.Config {
	c := n.c
	return replica.Config{Node: n.ID, ClusterID: c.conf.ClusterID, Quorum: c.opt.Quorum, Partitions: c.opt.Partitions,
		ShardCipherKey: dsv.SecretOf(rowKey(n.ID)), MemberKey: dsv.SecretOf(c.memberKey(n.ID).Seed()), Clean: !n.unclean.Load(), OnChecked: n.wasChecked, Incarnation: dsv.NewIncarnation(), StagedBytes: c.opt.StagedBytes, LogRetention: c.opt.KeepLog, Logger: c.log, Space: n.space}
}

// rowKey is each node's own.
func rowKey(id dsv.NodeID) []byte {
	k := make([]byte, 32)
	copy(k, id)
	return k
}

// Mark returns the record with which the node asks for a checkpoint of p, after the one at an offset.
func (n *Node) Mark(p dsv.Partition, after int64) *metapb.Record {
	return &metapb.Record{Body: &metapb.Record_Mark{Mark: meta.NewMark(n.c.conf.ClusterID, p, n.ID, after, n.c.memberKey(n.ID))}}
}

func (c *Cluster) memberKey(id dsv.NodeID) ed25519.PrivateKey {
	for _, n := range c.Nodes {
		if n.ID == id && n.Key != nil {
			return n.Key
		}
	}
	seed := sha256.Sum256(append([]byte(id), byte(c.conf.Generation)))
	return ed25519.NewKeyFromSeed(seed[:])
}

// Start runs the node on its store, or on a new one where it has none.
func (n *Node) Start() {
	n.c.T.Helper()
	n.c.Must(n.Open(n.Config()))
}

// Open is Start with a configuration that the caller chooses. After an error, nothing runs.
func (n *Node) Open(rc replica.Config) error {
	c := n.c
	if n.Store == nil {
		n.openStore()
	}
	n.inc = rc.Incarnation
	lc := c.LogConfig(n.Host, rc.Incarnation)
	tx, err := n.Store.Begin(context.Background(), store.ReadOnly)
	c.Must(err)
	g, err := state.ReadGeneration(tx)
	c.Must(errors.Join(err, tx.Abort()))
	lc.Generation = g.Number
	if n.Log, err = commitlog.Open(context.Background(), lc); err != nil {
		return err
	}
	rc.Store, rc.Log = n.Store, n.Log
	if n.Rep, err = replica.New(rc); err != nil {
		_ = n.Log.Close()
		n.Log = nil
		return err
	}
	l, err := c.Net.Listen("tcp", n.Host+":1")
	if err != nil {
		return err
	}
	n.Peers = peer.NewPeers(peer.Config{Self: n.ID, Describe: n.describe})
	members := map[dsv.NodeID]string{}
	for _, m := range c.Nodes {
		members[m.ID] = m.Host + ":1"
	}
	n.Pool = peer.NewPool(peer.PoolConfig{Self: n.ID, Members: members, Listener: l, Handler: n.serve, Stores: n.Peers.Stores, Logger: c.log,
		Dial: c.Net.DialFrom(n.Host)})
	n.Peers.SetPool(n.Pool)
	n.Logins, err = login.New(login.Config{
		Member:     n.Rep.Member,
		Health:     n.Rep.Health,
		Database:   n.Rep.Database,
		Partitions: n.Rep.Partitions,
		Identity:   n.Rep.Identity,
		Sync:       n.Rep.Sync,
		Peers:      n.Peers,
		Dial:       c.Net.DialFrom(n.Host),
		Logger:     c.log,
	})
	c.Must(err)
	n.Holder = holder.New(holder.Config{
		Member:     n.Rep.Member,
		Log:        n.Rep.Log,
		Health:     n.Rep.Health,
		Database:   n.Rep.Database,
		Partitions: n.Rep.Partitions,
		Identity:   n.Rep.Identity,
		Shards:     n.Rep.Shards,
		Stager:     n.Rep.Stager,
		Repairs:    n.Rep.Repairs,
		Logins:     n.Logins,
	})
	n.Runner = txn.New(txn.Config{
		Member:     n.Rep.Member,
		Log:        n.Rep.Log,
		Health:     n.Rep.Health,
		Lifecycle:  n.Rep.Lifecycle,
		Database:   n.Rep.Database,
		Partitions: n.Rep.Partitions,
		Appender:   n.Rep.Appender,
		Notifier:   n.Rep.Notifier,
		Shards:     n.Rep.Shards,
		Clock:      n.Rep.Clock,
		Peers:      n.Peers,
	})
	buffer := c.opt.TriggerBuffer
	if buffer == 0 {
		buffer = 1
	}
	n.Repair = repair.New(repair.Config{
		Member:        n.Rep.Member,
		Health:        n.Rep.Health,
		Database:      n.Rep.Database,
		Partitions:    n.Rep.Partitions,
		Shards:        n.Rep.Shards,
		Repairs:       n.Rep.Repairs,
		Inspector:     n.Rep.Inspector,
		Peers:         n.Peers,
		TriggerBuffer: buffer,
		Logger:        c.log,
	})
	n.Peers.SetLocal(&peer.Local{
		Partitions: n.Rep.Partitions,
		Identity:   n.Rep.Identity,
		Inspector:  n.Rep.Inspector,
		Recent:     n.Rep.Recent,
		Origins:    n.Rep.Origins,
		Holder:     n.Holder,
		Logins:     n.Logins,
		Repair:     n.Repair.RepairForRead,
	})
	n.Gateway = gateway.New(n.GatewayConfig(noProbe{}))
	n.Pool.Start(context.Background())
	n.stopInfoExchange = n.startInfoExchange()
	from, err := n.Rep.Cursors()
	if err != nil {
		return err
	}
	n.Rep.Start(n.Peers)
	if err := n.Rep.ReadLog(from); err != nil {
		return err
	}
	n.Peers.Unseal()
	if c.opt.Repair {
		n.Repair.Start()
	}
	return nil
}

// GatewayConfig returns the configuration of a gateway on this node, whose status asks probe about the members.
func (n *Node) GatewayConfig(probe status.NodeView) gateway.Config {
	timeout := cmp.Or(n.c.opt.Timeout, gateway.DefaultTimeout)
	return gateway.Config{
		Member:     n.Rep.Member,
		Log:        n.Rep.Log,
		Health:     n.Rep.Health,
		Database:   n.Rep.Database,
		Partitions: n.Rep.Partitions,
		Appender:   n.Rep.Appender,
		Notifier:   n.Rep.Notifier,
		Shards:     n.Rep.Shards,
		Identity:   n.Rep.Identity,
		Sync:       n.Rep.Sync,
		Freshness:  n.Rep.Freshness,
		Clock:      n.Rep.Clock,
		Settings:   n.Rep.Settings,
		Peers:      n.Peers,
		Holder:     n.Holder,
		Runner:     n.Runner,
		Repair:     n.Repair,
		Logins:     n.Logins,
		Status: status.New(status.Config{
			Member:     n.Rep.Member,
			Log:        n.Rep.Log,
			Health:     n.Rep.Health,
			Database:   n.Rep.Database,
			Partitions: n.Rep.Partitions,
			Identity:   n.Rep.Identity,
			Sync:       n.Rep.Sync,
			Clock:      n.Rep.Clock,
			Inspector:  n.Rep.Inspector,
			Peers:      n.Peers,
			NodeView:   probe,
			Timeout:    timeout,
		}),
		Timeout: timeout,
		Logger:  n.c.log,
	}
}

// KindPull is the kind of a request for records, as package peer has it.
const KindPull = 15

func (n *Node) serve(ctx context.Context, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	n.c.PeerRequests.Add(1)
	if sees := n.OnRequest.get(); sees != nil {
		sees(kind, req)
	}
	if err := n.FetchError.get(); err != nil && kind == 3 {
		return nil, err
	}
	if kind == KindPull && n.c.NoPulls.Load() {
		return nil, dsv.Invalid("kind", "is not one this node knows")
	}
	answer, err := n.Peers.Serve(ctx, from, kind, req)
	if lie := n.AlterResponse.get(); lie != nil && err == nil {
		answer = lie(kind, answer)
	}
	return answer, err
}

func (n *Node) describe(info *wire.Info) {
	if describe := n.Describe.get(); describe != nil {
		describe(info)
	}
}

func (n *Node) openStore() {
	n.unclean.Store(false)
	n.checked = func() {}
	if !n.c.opt.Disk {
		n.Store = badger.OpenMemory()
		return
	}
	b, err := badger.Open(badger.Options{Dir: n.c.storeDir(n), EncryptionKey: dsv.SecretOf(rowKey(n.ID))})
	n.c.Must(err)
	n.Store, n.checked = b, b.MarkChecked
	n.unclean.Store(!b.Intact())
}

func (n *Node) wasChecked() {
	n.unclean.Store(false)
	n.checked()
}

// Ready waits until the node has joined every partition and is connected to
// the nodes that run.
func (n *Node) Ready() {
	n.c.T.Helper()
	n.c.Eventually(time.Minute, func() error {
		if err := n.Rep.Health.Check(health.DelaysStart); err != nil {
			return fmt.Errorf("%s: %w", n.ID, err)
		}
		for _, m := range n.c.Nodes {
			if m.Rep != nil && !n.Peers.Reachable(m.ID) {
				return fmt.Errorf("%s is not connected to %s", n.ID, m.ID)
			}
		}
		return nil
	})
}

// Stop ends the process cleanly; its store is kept.
func (n *Node) Stop() {
	if n.Rep == nil {
		return
	}
	n.Peers.Seal()
	n.Pool.Close()
	n.closeAbove()
	if n.c.opt.Disk {
		n.dropStore()
	}
}

func (n *Node) closeAbove() {
	n.stopInfoExchange()
	n.Repair.Close()
	n.Runner.Close()
	n.Logins.Close()
	n.Rep.Close()
	if err := n.Log.Close(); err != nil {
		n.c.T.Errorf("close %s: %v", n.ID, err)
	}
	n.Log, n.Pool, n.Peers, n.Rep, n.Holder, n.Runner, n.Repair, n.Gateway = nil, nil, nil, nil, nil, nil, nil, nil
}

// Crash ends the process as a kill does: its connections break, and its store
// is kept but not closed, so the next start has an unclean one.
func (n *Node) Crash() {
	n.c.Net.Crash(n.Host)
	n.Pool.Close()
	n.closeAbove()
	n.unclean.Store(true)
	if n.c.opt.Disk {
		n.dropStore()
		n.c.Must(os.Remove(filepath.Join(n.c.storeDir(n), "CLEAN")))
		n.openStore()
	}
}

// Reopen closes the store of a node that does not run, and opens it again.
func (n *Node) Reopen() {
	n.dropStore()
	n.openStore()
}

// Wipe is Crash with the loss of the directory.
func (n *Node) Wipe() {
	n.Crash()
	n.dropStore()
	if n.c.opt.Disk {
		n.c.Must(os.RemoveAll(n.c.storeDir(n)))
	}
}

func (n *Node) dropStore() {
	if n.Store != nil {
		_ = n.Store.Close()
		n.Store = nil
	}
}

// Session returns the session, at this node, of the caller who may do everything.
func (n *Node) Session() *gateway.Session { return n.As(n.c.Token) }

// As returns the session of the caller with this token.
func (n *Node) As(token dsv.Secret) *gateway.Session {
	n.c.T.Helper()
	s, err := n.Gateway.Auth.Authenticate(context.Background(), token)
	n.c.Must(err)
	return s
}

// Put stores a secret through the node.
func (n *Node) Put(path dsv.Path, value string) (dsv.Written, error) {
	return n.Gateway.Secrets.Write(context.Background(), n.Session(), path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte(value))}, gateway.Meta{})
}

// Rank returns the node's rank among the holders of a namespace, or -1 if it is no holder.
func (n *Node) Rank(ns dsv.Namespace) int {
	for i, h := range n.c.Config().HoldersOf(ns) {
		if h == n.ID {
			return i
		}
	}
	return -1
}

// Applied waits until the node has applied an offset.
func (n *Node) Applied(p dsv.Partition, offset int64) {
	n.c.T.Helper()
	n.c.Eventually(time.Minute, func() error {
		if at := n.Rep.Partitions.Applied(p); at < offset {
			return fmt.Errorf("%s has applied %d of partition %d, not %d", n.ID, at, p, offset)
		}
		return nil
	})
}

// View runs f on a snapshot of the node's store.
func (n *Node) View(f func(store.Txn) error) {
	n.c.T.Helper()
	n.c.Must(n.Rep.Database.View(f))
}

// NoView is a view of a node that knows nothing, for a test that replaces some of its methods.
var NoView status.NodeView = noProbe{}

// noProbe is a status.Probe that knows nothing: these nodes have neither gossip nor keepers.
type noProbe struct{}

func (noProbe) Members() []dsv.MemberStatus     { return nil }
func (noProbe) Keepers() []dsv.KeeperStatus     { return nil }
func (noProbe) Certificates() []dsv.Certificate { return nil }
func (noProbe) MissingKeepers() int             { return 0 }
func (noProbe) LastInfo(dsv.NodeID) *wire.Info  { return nil }

func (noProbe) Backups(map[dsv.NodeID]*wire.Info) status.Backups { return status.Backups{} }

func (noProbe) Placement() (placement.Zones, dsv.KeeperSet) { return nil, dsv.KeeperSet{} }
func (noProbe) Findings() []*health.Finding                 { return nil }
func (noProbe) Copy(dsv.NodeID) divergence.Copy             { return divergence.Copy{} }
func (noProbe) StartState(dsv.NodeID) status.StartState     { return status.StartState{} }
func (noProbe) Self() dsv.MemberStatus                      { return dsv.MemberStatus{} }
