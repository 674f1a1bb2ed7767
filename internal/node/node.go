package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/api"
	v1 "github.com/dsvault/dsv/internal/api/v1"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/gossip"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/txn"
)

// Node is one member of a cluster. Create it with New, then call Start, and Close at the
// end.
type Node struct {
	cfg       config.Config
	world     World
	log       *slog.Logger
	id        *identity.Identity
	apiID     *identity.Identity
	ids       []*identity.Identity // id, apiID and the identity for an external Kafka, without duplicates
	logClient commitlog.Config
	logKey    dsv.Secret
	gossipKey dsv.Secret
	memberKey dsv.Secret
	inc       dsv.Incarnation

	api     *api.Server
	peers   *peer.Peers
	pool    *peer.Pool
	gossip  *gossip.Gossip
	keepers *keeper.Client
	gate    *people.Gate
	root    *keeper.Root // nil before it is collected; Close wipes it, when nothing uses it any more

	roster      roster
	inForce     atomic.Pointer[[]config.Member] // the members as CONFIG has them; nil before one is known
	fileKeepers atomic.Pointer[dsv.KeeperSet]   // as the configuration file has them now

	sealed atomic.Pointer[string] // why the node does not serve; nil if it does
	opened atomic.Pointer[opened]
	source atomic.Pointer[recovery.Source] // of copies; nil before the store is open
	alarms alarms
	heard  sync.Map // by member: the *wire.Info that it sent last

	noLog      atomic.Bool   // this node reads no log: it waits for its topics, or for a new one
	rotating   atomic.Bool   // it is about to give up its store for a new root key
	stopping   atomic.Bool   // see Drain
	fileFaults alarms        // why the node might not start with its files as they are now; status must not quote them
	people     atomic.Value  // a string: dsv.MemberStatus.People of this node
	hangup     chan struct{} // has an element if watchFiles is to look now
	restarts   bool          // Serve starts another Node when this one asks for that

	cancel   context.CancelFunc
	wg       sync.WaitGroup
	ready    chan struct{}   // closed when the node serves
	failed   context.Context // fail ends it, with the cause
	setCause context.CancelCauseFunc
	failOnce sync.Once
	closed   sync.Once
}

// New checks the configuration and reads the certificates and keys. The error lists every
// fault.
func New(cfg config.Config, world World) (*Node, error) {
	if err := cfg.Check(); err != nil { // fills cfg in
		return nil, err
	}
	world = world.withDefaults(cfg)
	n := &Node{cfg: cfg, world: world, log: world.Logger.With("node", cfg.Node.ID), inc: dsv.NewIncarnation(),
		ready: make(chan struct{}), hangup: make(chan struct{}, 1)}
	n.failed, n.setCause = context.WithCancelCause(context.Background())
	n.fileKeepers.Store(&n.cfg.Keepers)
	var errs [7]error
	if !world.Insecure {
		if n.id = world.Identity; n.id == nil {
			n.id, errs[0] = identity.Load(cfg.Identity)
		}
		if n.apiID = n.id; cfg.APIIdentity != cfg.Identity {
			n.apiID, errs[1] = identity.LoadPublic(cfg.APIIdentity)
		}
	}
	n.logKey, errs[2] = world.key(world.LogKey, cfg.Keys.Log)
	n.gossipKey, errs[3] = world.key(world.GossipKey, cfg.Keys.Gossip)
	n.memberKey, errs[6] = world.key(world.MemberKey, cfg.Keys.Member)
	if n.id != nil && cfg.Foreign(n.id.ID()) != "" {
		errs[4] = dsv.Invalid("identity.cert", cfg.Foreign(n.id.ID()))
	}
	lc, guest, err := cfg.LogClient(n.id)
	n.logClient, errs[5] = n.withKeys(lc), err
	n.ids = slices.DeleteFunc(slices.Compact([]*identity.Identity{n.id, n.apiID, guest}), func(i *identity.Identity) bool { return i == nil })
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	n.seal("the node is starting")
	n.api = api.New(api.Config{State: n.state, Checks: n.checks, Metrics: n.metrics, Log: n.log, MaxValue: int(cfg.API.MaxValueBytes),
		MaxInFlight: cfg.API.MaxInFlight, RequestTimeout: cfg.API.RequestTimeout,
		Protocols: []api.Protocol{v1.Protocol{}},
		Other: map[string]func(*tls.Conn, func()){
			people.Protocol: func(c *tls.Conn, known func()) {
				known() // the gate has a limit of its own
				n.gate.Serve(c)
			},
			recovery.Protocol: func(c *tls.Conn, known func()) { recovery.Serve(c, known, n.source.Load(), n.log) }}})
	n.peers = peer.NewPeers(cfg.Node.ID)
	n.peers.Describe = n.describe
	inForce, err := n.keepersInForce()
	if err != nil {
		return nil, err
	}
	n.keepers, err = keeper.NewClient(n.keepersConfig(inForce))
	n.gate = &people.Gate{File: n.sharesFile(), Cluster: cfg.Cluster.ID, Keepers: n.keepers, Log: n.log}
	return n, err
}

func (n *Node) seal(reason string) { n.sealed.Store(&reason) }

func (n *Node) isSealed() bool { return n.sealed.Load() != nil }

// state gives the API its coordinator, or tells why the node is sealed.
func (n *Node) state() (api.Coordinator, string) {
	if r := n.sealed.Load(); r != nil {
		return nil, cmp.Or(n.keepers.Reason(), *r)
	}
	return n.opened.Load().coord, ""
}

// Start opens the node's ports and returns. In the background the node collects its root
// key and opens its store; then it is Ready. After an error nothing runs.
func (n *Node) Start(ctx context.Context) error {
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n.cancel = cancel
	opt, err := n.obtainOptions()
	if err == nil {
		n.gate.Wait(opt.Known) // before anybody can ask
		_ = n.takeShares(&opt) // so too; unseal tries again, and tells of an error
		err = n.listen(run)
	}
	if err != nil {
		_ = n.Close()
		return err
	}
	n.wg.Go(func() {
		switch err := n.unseal(run, opt); {
		case err == nil || run.Err() != nil:
		case errors.Is(err, meta.ErrTooOld): // the next start would end in the same way
			n.log.Error("this node has applied records that this version of DSV does not understand, and waits for its upgrade", "err", err)
			n.source.Store(nil)
			n.seal(err.Error())
		default:
			n.fail(err)
		}
	})
	n.wg.Go(func() { OnHangup(run, n.world.Hangups, n.log, n.Reload) })
	for _, id := range n.ids {
		n.wg.Go(func() { id.Watch(run, n.log) })
	}
	return nil
}

// listen opens the ports of the API, for other nodes and for gossip.
func (n *Node) listen(ctx context.Context) error {
	l, err := n.world.Listen("tcp", n.cfg.Peer.Listen)
	if err != nil {
		return fmt.Errorf("peer.listen: %w", err)
	}
	pc := peer.PoolConfig{Self: n.cfg.Node.ID, Members: addresses(n.members(), func(m config.Member) string { return m.Peer }), Listener: l, Handler: n.peers.Serve, Stores: n.peers.Stores, Logger: n.log, Dial: n.world.Dial}
	if n.id != nil {
		pc.ServerTLS = n.id.ServerTLS(n.allowMember)
		pc.ClientTLS = func(to dsv.NodeID) *tls.Config { return n.id.ClientTLS(n.id.ID().Peer(identity.RoleNode, to)) }
		pc.PeerName = func(cs *tls.ConnectionState) (dsv.NodeID, error) {
			id, err := identity.PeerID(cs)
			return id.NodeID(), err
		}
	}
	n.pool = peer.NewPool(pc)
	n.peers.Use(n.pool)
	n.pool.Start(ctx)
	if err := n.startGossip(ctx); err != nil {
		return err
	}
	if n.apiID == nil {
		return nil
	}
	if l, err = n.world.Listen("tcp", n.cfg.API.Listen); err != nil {
		return fmt.Errorf("api.listen: %w", err)
	}
	n.wg.Go(func() {
		if err := n.api.Serve(l, n.apiTLS()); err != nil {
			n.fail(fmt.Errorf("api: %w", err))
		}
	})
	return nil
}

func (n *Node) keepersConfig(in dsv.KeeperSet) keeper.ClientConfig {
	c := keeper.ClientConfig{Cluster: n.cfg.Cluster.ID, Node: n.cfg.Node.ID, Keepers: in.Keepers, Threshold: in.Threshold,
		Insecure: n.world.Insecure, Logger: n.log, PollEvery: n.world.PollKeepers, Dial: n.world.Dial, Bootstrap: n.world.Bootstrap}
	if n.id != nil {
		c.TLS = func(k dsv.NodeID) *tls.Config {
			return n.id.ForRootKeys().ClientTLS(n.id.ID().Peer(identity.RoleKeeper, k))
		}
	}
	return c
}

// unseal collects the root key and opens the node with it.
func (n *Node) unseal(ctx context.Context, opt keeper.ObtainOptions) error {
	if err := n.withRoom(ctx, func() error { return n.takeShares(&opt) }); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	n.seal("collecting the root key from the keepers")
	if n.staleKeepers() {
		n.log.Warn("the configuration file names other keepers than those in force, which this file has: delete it if they are not yours, and start again", "file", n.keepersFile())
	}
	root, fresh, err := n.keepers.Obtain(ctx, opt)
	n.gate.Done()
	if err != nil {
		return err
	}
	n.root = root
	n.wg.Go(func() { n.keepers.Run(ctx) })   // from now on: the vault may open much later
	err = n.givePeople(ctx, opt.Known, root) // first: a node that remembers a key never makes another one
	if err == nil && !n.world.Memory {
		n.wg.Go(func() { n.watchFiles(ctx, root) })
		err = n.remember(ctx, opt.Known, root.Check())
	}
	if err != nil {
		return err
	}
	n.log.Info("root key collected", "generation", root.Check().Generation, "fresh", fresh)
	return n.open(ctx, root)
}

// open opens the store and the replica, waits until the replica has read the log or cannot
// for now, and then serves requests.
func (n *Node) open(ctx context.Context, root *keeper.Root) (err error) {
	o := &opened{rowKey: root.Derive("shard rows"), backupKey: root.Derive("backup")}
	defer func() {
		if n.opened.Load() == nil {
			o.close(n.log)
		}
	}()
	n.seal("opening the store")
	if o.store, err = n.openStore(ctx, root); err != nil {
		return n.damaged(fmt.Errorf("open the store in %s: %w", n.storeDir(), err))
	}
	source, err := n.copies(ctx, o)
	if err != nil {
		return n.damaged(err)
	}
	generation, err := n.generation(ctx, o.store)
	if err != nil {
		return n.damaged(err)
	}
	if o.log, err = commitlog.New(n.logConfig(generation)); err != nil {
		return err
	}
	rc := replica.Config{Node: n.cfg.Node.ID, ClusterID: n.cfg.Cluster.ID, Quorum: n.cfg.Quorum, Partitions: n.cfg.Log.Partitions,
		Store: o.store, Log: o.log, RowKey: o.rowKey, MemberKey: n.memberKey, Clean: o.store.Whole(), Checked: o.store.Checked, Home: o.store.Home(), Incarnation: n.inc,
		StagedBytes: int64(n.cfg.Limits.StagedBytes), KeepLog: n.cfg.Log.Keep, Logger: n.log, Room: n.hasRoom, Hangs: o.store.Hangs, Filled: n.filled, Changed: n.setMembers}
	read := func() (err error) {
		o.rep, err = replica.New(rc)
		return err
	}
	err = n.withRoom(ctx, read)
	if errors.Is(err, replica.ErrSettings) {
		if _, err = n.generation(ctx, o.store); err == nil {
			err = n.withRoom(ctx, read)
		}
	}
	if err != nil {
		return n.damaged(fmt.Errorf("read the store in %s: %w", n.storeDir(), err))
	}
	source.LacksKeepers, source.Leave = n.lacksKeepers, o.rep.Leave
	source.Damaged, source.Outvoted, source.Config = o.rep.Damaged, o.rep.Outvoted, o.rep.Config
	source.Current, source.Fresh, source.Stuck = o.rep.Current, o.rep.Fresh, func() error { return cmp.Or(n.tooFull(), o.rep.Stuck()) }
	source.Whole = func() bool { return n.settled() && o.rep.Whole() && o.rep.Current() } // cut off from all, it would not know what it lacks
	source.JudgeAdmin, source.Append, source.Follows = o.rep.VerifyAdmin, o.rep.Append, func() bool { return !o.rep.Lost() && !n.noLog.Load() }
	n.source.Store(&source)
	n.peers.Connect(o.rep)
	o.runner = txn.New(o.rep, n.peers)
	o.repair = repair.New(repair.Config{Replica: o.rep, Peers: n.peers, TriggerBuffer: n.cfg.Repair.TriggerBuffer, Logger: n.log})
	o.coord = coordinator.New(coordinator.Config{Replica: o.rep, Peers: n.peers, Runner: o.runner, Repair: o.repair, Hint: n.hint,
		Probe: probe{n}, Reshare: n.reshare, Rotate: n.rotate, Timeout: n.cfg.API.RequestTimeout, Logger: n.log})
	n.opened.Store(o)
	n.wg.Go(func() {
		select {
		case <-ctx.Done():
		case <-o.rep.Failed():
			n.fail(n.damaged(o.rep.Err()))
		}
	})
	n.wg.Go(func() { n.watchGenerations(ctx, o, generation) })
	n.wg.Go(func() { n.watchTopics(ctx, o.log) })
	n.seal("reading the log and joining the cluster")
	followed := make(chan struct{})
	n.wg.Go(func() {
		if err := n.follow(ctx, o); err == nil {
			close(followed)
		} else if ctx.Err() == nil {
			n.fail(err)
		}
	})
	if err := n.untilServing(ctx, o, followed); err != nil {
		return err
	}
	n.wg.Go(func() { n.keepHearing(ctx, o.rep) })
	n.peers.Open(o.rep)
	n.untilConnected(ctx)
	n.hear(ctx, o.rep)              // before this node trusts what it has read
	if err := n.Err(); err != nil { // it has failed meanwhile, and stays sealed
		return err
	}
	o.repair.Start()
	n.wg.Go(func() { n.dropRetired(ctx, o.rep) })
	n.sealed.Store(nil)
	n.log.Info("open", "store", o.rep.StoreID().String())
	close(n.ready)
	return nil
}

func (n *Node) fail(err error) {
	n.failOnce.Do(func() {
		n.seal("the node has stopped: " + err.Error())
		n.peers.Open(nil)
		n.log.Error("the node stops", "err", err)
		n.setCause(err)
	})
}

// Ready is closed when the node serves.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Failed is closed when the node cannot go on. Close it then.
func (n *Node) Failed() <-chan struct{} { return n.failed.Done() }

// Err returns why Failed was closed, nil before.
func (n *Node) Err() error { return context.Cause(n.failed) }

// closeFor is how long Close waits for requests that are under way.
const closeFor = 10 * time.Second

// Close ends the node. It can be called again. The store is closed last, so that the next
// start finds a clean close.
func (n *Node) Close() (err error) {
	n.closed.Do(func() {
		n.leave() // first: the process may be killed before all requests have ended
		ctx, cancel := context.WithTimeout(context.Background(), closeFor)
		defer cancel()
		n.api.Shutdown(ctx)
		if n.gossip != nil {
			err = n.gossip.Close()
		}
		n.peers.Open(nil)
		if n.pool != nil {
			n.pool.Close()
		}
		if n.cancel != nil {
			n.cancel()
		}
		n.wg.Wait()
		n.keepers.Close()
		if o := n.opened.Load(); o != nil {
			err = errors.Join(err, o.close(n.log))
		}
		if n.root != nil {
			n.root.Wipe()
		}
	})
	return err
}
