package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Config configures a Replica. The functions, Home, KeepLog and Logger are optional.
type Config struct {
	Node        dsv.NodeID
	ClusterID   string
	Quorum      dsv.Quorum
	Partitions  int
	Incarnation dsv.Incarnation
	Store       store.Store
	Log         *commitlog.Log
	Logger      *slog.Logger

	RowKey    dsv.Secret // 32 bytes, derived from the node's root key, that encrypt the shards
	MemberKey dsv.Secret // the 32-byte seed of the key that CONFIG has for this node

	// StagedBytes is the most bytes of staged shards. Further stages are refused.
	StagedBytes int64
	// KeptBytes is the most bytes of trimmed shards that are kept for backups. With 0 it is 256 MiB.
	KeptBytes int64
	// KeepLog is how long records stay in the log at least. With 0, this node deletes none.
	KeepLog time.Duration
	// ReloadMin and ReloadMax bound the pause between reloads of the settings cache. With 0 they have its defaults.
	ReloadMin, ReloadMax time.Duration

	// Clean means that the store is new or was closed cleanly. Otherwise it gets a new id, and all its rows are
	// checked.
	Clean bool
	// Home says where the store lies. If Home has changed and the store is not Clean, a process may still run on
	// the directory that this one was copied from.
	Home string
	// Checked is called when all rows are checked. Until then the store must not count as Clean, however often it
	// is opened and closed.
	Checked func()

	// Changed is called with the CONFIG that the store has, and then with each newer one. It must not block.
	Changed func(meta.Config)
	// Room reports whether the disk has space for new writes, and for the records that come until those end.
	Room func() bool
	// Hangs reports whether a write has waited seconds for the disk.
	Hangs func() bool
	// Filled returns the other members that have their shards, as far as this node has heard. If it is nil, an
	// empty store joins without waiting for them. See EmptyDisk.
	Filled func() []dsv.NodeID
}

// env is the unchanging part of the configuration, which all parts of a replica share.
type env struct {
	node      dsv.NodeID
	clusterID string
	quorum    dsv.Quorum
	log       *commitlog.Log
	logger    *slog.Logger
}

// Replica is one node's copy of the cluster's data. It is safe for concurrent use.
type Replica struct {
	*lifecycle
	*database
	*partitions
	*appender
	*notifier

	env          *env
	health       *health.Monitor
	identity     *StoreIdentity
	shards       *Shards
	peers        *SyncMonitor
	owners       *ownerTracker
	joiner       *joiner
	scrubber     *scrubber
	checkpointer *checkpointer
	recent       *recentRecords
	puller       *puller
	applier      *applier
}

// New opens the replica in a store, and verifies all its metadata. It returns state.ErrDamaged if some are lost, and
// ErrSettings if the settings must be taken from the log again first.
func New(cfg Config) (*Replica, error) {
	if cfg.RowKey.Len() != 32 || cfg.MemberKey.Len() != 32 {
		return nil, errors.New("replica: the row key and the member key must have 32 bytes")
	}
	e := &env{
		node:      cfg.Node,
		clusterID: cfg.ClusterID,
		quorum:    cfg.Quorum,
		log:       cfg.Log,
		logger:    cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	}
	r := &Replica{env: e, health: new(health.Monitor), lifecycle: newLifecycle(e.logger)}
	r.database = newDatabase(cfg.Store, r.fail)
	r.partitions = newPartitions(e, cfg.Partitions, r.lifecycle, r.health)
	identity, err := openIdentity(e, cfg, r.database, r.partitions)
	if err != nil {
		return nil, err
	}
	r.identity = identity
	r.assemble(cfg)
	r.registerDetectors(cfg)

	if err := r.verify(); err != nil {
		return nil, err
	}
	if err := r.View(r.load); err != nil {
		return nil, err
	}
	if err := r.openCache(cfg); err != nil {
		r.Close()
		return nil, err
	}
	r.applier.announceConfig()
	return r, nil
}

// assemble makes the parts that stand on the partitions and the identity. Each depends only on earlier ones.
func (r *Replica) assemble(cfg Config) {
	e, life, db, parts := r.env, r.lifecycle, r.database, r.partitions
	r.appender = newAppender(e, life, parts, r.health)
	r.notifier = newNotifier(parts)
	r.owners = newOwnerTracker(e, life.tasks, db, parts, r.identity)
	r.shards = newShards(e, cfg, db, parts, r.identity, r.owners, r.health)
	r.recent = &recentRecords{parts: parts}
	r.peers = &SyncMonitor{env: e, parts: parts, identity: r.identity, health: r.health, recent: r.recent}
	r.puller = newPuller(e, life.tasks, parts, r.identity, r.health)
	r.scrubber = &scrubber{env: e, db: db, parts: parts, identity: r.identity, shards: r.shards, onChecked: cfg.Checked}
	r.joiner = &joiner{
		env:         e,
		parts:       parts,
		identity:    r.identity,
		appender:    r.appender,
		shards:      r.shards,
		filledPeers: cfg.Filled,
		joinAt:      make([]atomic.Int64, cfg.Partitions),
	}
	r.checkpointer = &checkpointer{
		env:         e,
		tasks:       life.tasks,
		db:          db,
		parts:       parts,
		identity:    r.identity,
		appender:    r.appender,
		health:      r.health,
		keepLog:     cfg.KeepLog,
		incarnation: cfg.Incarnation,
		progress:    make([]checkpointProgress, cfg.Partitions),
	}
	r.applier = &applier{
		env:      e,
		db:       db,
		parts:    parts,
		identity: r.identity,
		shards:   r.shards,
		owners:   r.owners,
		notifier: r.notifier,
		recent:   r.recent,
		puller:   r.puller,
		fail:     life.fail,
		onTick:   r.appender.tickApplied,
		onMark:   r.checkpointer.markApplied,
		onConfig: cfg.Changed,
	}
}

// load reads into memory what is needed often: CONFIGs, heads, stores and counters.
func (r *Replica) load(tx store.Txn) error {
	for _, p := range r.all {
		conf, ok, err := meta.ReadConfig(tx, p.id)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if err := r.checkConfig(conf); err != nil {
			return err
		}
		p.conf.Store(&conf)
	}
	for _, p := range r.data {
		if err := r.attached.load(tx, p.id); err != nil {
			return err
		}
		if err := r.loadPart(tx, p); err != nil {
			return err
		}
	}
	if !state.Absent(tx, state.LeftKey(r.env.log.Generation())) {
		r.env.log.Leave()
	}
	head, err := control.ReadHead(tx)
	if err != nil {
		return err
	}
	r.control.setHead(head)
	r.recent.load()
	r.protectedBefore, err = control.SeenProtected(tx)
	if err != nil {
		return err
	}
	return r.shards.load(tx)
}

func (r *Replica) loadPart(tx store.Txn, p *part) error {
	head, err := meta.ReadHead(tx, p.id)
	if err != nil {
		return err
	}
	p.setHead(head)
	newRank, err := store.Value(tx, state.NewRankKey(p.id))
	if err != nil {
		return err
	}
	p.newRank.Store(newRank != nil)
	if err := r.owners.load(tx, head, p.id); err != nil {
		return err
	}
	return r.identity.loadStores(tx, p.id)
}

// Start begins all work that needs no Kafka, which includes applying the records of peers. It returns at once.
func (r *Replica) Start(peers Peers) {
	r.spawn(
		r.applier.run,
		r.membersLoop,
		r.settleLoop,
		r.scrubber.run,
		r.verifyLoop,
		r.cacheLoop,
		r.shards.noteMissingLoop,
		func(ctx context.Context) { r.owners.run(ctx, peers) },
		func(ctx context.Context) { r.puller.run(ctx, peers) },
	)
}

// ReadLog begins to read the connected log at from, which Cursors has returned. It returns at once. The start is
// complete when Health has no finding that delays it.
func (r *Replica) ReadLog(from map[dsv.Partition]commitlog.Cursor) error {
	if err := r.env.log.Start(from); err != nil {
		return err
	}
	r.leaveIfClosed()
	r.spawn(r.joiner.run, r.checkpointer.run)
	return nil
}

func (r *Replica) spawn(loops ...func(context.Context)) {
	for _, loop := range loops {
		r.tasks.Go(func() { loop(r.tasks.Ctx) })
	}
}

// Leave makes this store neither read nor write its log again, even after a restart, because the operator builds a
// new log on its state. It does nothing if the store follows a later generation, which another run may have made.
func (r *Replica) Leave(generation int) {
	own := r.env.log.Generation()
	if own > generation {
		return
	}
	r.env.log.Leave()
	// A disk that is too full to note this takes no writes either.
	_ = r.update(context.Background(), store.ReadWriteReserve, func(tx store.Txn) error {
		return tx.Put(state.LeftKey(own), nil)
	})
}

// LastVersion returns the number of a secret's last version here, or 0 if it has none or cannot be read.
func (r *Replica) LastVersion(path dsv.Path) uint64 {
	return lastVersion(r.database, r.PartitionOf(path.NS), path)
}

func lastVersion(db *database, p dsv.Partition, path dsv.Path) uint64 {
	secret, _ := read(db, func(tx store.Txn) (*metapb.SecretRow, error) {
		secret, _, err := meta.LookupSecret(tx, p, path)
		return secret, err
	})
	return secret.GetLastVersion()
}

// Health returns the gates and the findings of this node.
func (r *Replica) Health() *health.Monitor { return r.health }

// Shards returns the shards of this node.
func (r *Replica) Shards() *Shards { return r.shards }

// Identity returns the identity of this node's store.
func (r *Replica) Identity() *StoreIdentity { return r.identity }

// Sync returns what compares this copy with those of the other nodes.
func (r *Replica) Sync() *SyncMonitor { return r.peers }

// Node returns the name of this node.
func (r *Replica) Node() dsv.NodeID { return r.env.node }

// ClusterID returns the id of the cluster.
func (r *Replica) ClusterID() string { return r.env.clusterID }

// Quorum returns the cluster's k, n and w.
func (r *Replica) Quorum() dsv.Quorum { return r.env.quorum }

// Log returns the log that this replica follows.
func (r *Replica) Log() *commitlog.Log { return r.env.log }
