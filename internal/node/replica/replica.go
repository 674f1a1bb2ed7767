package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Config configures a Replica. The functions, LocationID, LogRetention and Logger are optional.
type Config struct {
	Node        dsv.NodeID
	ClusterID   string
	Quorum      dsv.Quorum
	Partitions  int
	Incarnation dsv.Incarnation
	Store       store.Store
	Log         *commitlog.Log
	Logger      *slog.Logger

	ShardCipherKey dsv.Secret // 32 bytes, derived from the node's root key, that encrypt the shards
	MemberKey      dsv.Secret // the 32-byte seed of the key that CONFIG has for this node

	// StagedBytes is the most bytes of staged shards. Further PREPAREs are refused.
	StagedBytes int64
	// KeptBytes is the most bytes of trimmed shards that are kept for backups. With 0 it is 256 MiB.
	KeptBytes int64
	// LogRetention is how long records stay in the log at least. With 0, this node deletes none.
	LogRetention time.Duration
	// ReloadMin and ReloadMax bound the pause between reloads of the settings cache. With 0 they have its defaults.
	ReloadMin, ReloadMax time.Duration

	// Clean means that the store is new or was closed cleanly. Otherwise it gets a new id, and all its rows are
	// checked.
	Clean bool
	// LocationID identifies where the store lies. If it has changed and the store is not Clean, a process may still run
	// on the directory that this one was copied from.
	LocationID string
	// OnChecked is called when all rows are checked. Until then the store must not count as Clean, however often it is
	// opened and closed.
	OnChecked func()

	// OnConfig is called with the CONFIG that the store has, and then with each newer one. It must not block.
	OnConfig func(meta.Config)
	// Space returns the free bytes of the disk, or -1, and its floor. Above the floor there is space for new writes, and
	// for the records that arrive until those writes are decided.
	Space func() (free, floor int64)
	// ReserveSpace lets the store write a little more on a disk that is too full to apply the log. It is called for
	// revocations.
	ReserveSpace func()
	// DiskStalled reports whether a write has waited seconds for the disk.
	DiskStalled func() bool
	// FilledPeers returns the other members that have their shards, as far as this node has heard. If it is nil, an
	// empty store joins without waiting for them. See EmptyDisk.
	FilledPeers func() []dsv.NodeID
}

// env is the unchanging part of the configuration, which all parts of a replica share.
type env struct {
	node      dsv.NodeID
	clusterID string
	quorum    dsv.Quorum
	log       *commitlog.Log
	logger    *slog.Logger
}

// Member says which node of which cluster a replica belongs to. It never changes.
type Member struct {
	Node      dsv.NodeID
	ClusterID string
	Quorum    dsv.Quorum
}

// Replica is one node's copy of the cluster's data. It assembles the parts below, and runs them. Only the node knows
// the whole, and gives each other package the parts that it uses. The parts are safe for concurrent use, and nobody
// may replace them.
type Replica struct {
	Member     Member
	Log        *commitlog.Log
	Health     *health.Monitor
	Lifecycle  *Lifecycle
	Database   *Database
	Partitions *Partitions
	Appender   *Appender
	Notifier   *Notifier
	Shards     *Shards
	Stager     *Stager
	Repairs    *Repairs
	Identity   *StoreIdentity
	Sync       *SyncMonitor
	Freshness  *Freshness
	Clock      *LogClock
	Settings   *Settings
	Inspector  *Inspector
	Recent     *RecentRecords
	Gossip     *ProgressGossip
	Origins    *Origins

	env           *env
	holderChanges *holderTracker
	joiner        *joiner
	scrubber      *scrubber
	checkpointer  *checkpointer
	puller        *puller
	applier       *applier
	upkeep        *upkeep
}

// New opens the replica in a store, and verifies all its metadata. It returns state.ErrDamaged if some are lost, and
// ErrSettingsDamaged if the settings must be taken from the log again first.
func New(cfg Config) (*Replica, error) {
	if cfg.ShardCipherKey.Len() != 32 || cfg.MemberKey.Len() != 32 {
		return nil, errors.New("replica: the row key and the member key must have 32 bytes")
	}
	e := &env{
		node:      cfg.Node,
		clusterID: cfg.ClusterID,
		quorum:    cfg.Quorum,
		log:       cfg.Log,
		logger:    cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	}
	r := &Replica{
		Member:    Member{Node: cfg.Node, ClusterID: cfg.ClusterID, Quorum: cfg.Quorum},
		Log:       cfg.Log,
		Health:    new(health.Monitor),
		Lifecycle: newLifecycle(e.logger),
		env:       e,
	}
	r.Database = &Database{store: cfg.Store, partitions: cfg.Partitions, onFailure: r.Lifecycle.fail}
	r.Database.reserveSpace = cfg.ReserveSpace
	r.Partitions = newPartitions(e, cfg.Partitions, r.Lifecycle, r.Health)
	identity, err := openIdentity(e, cfg, r.Database, r.Partitions)
	if err != nil {
		return nil, err
	}
	r.Identity = identity
	r.assemble(cfg)
	r.assembleServices()
	r.registerDetectors(cfg)

	if err := r.verify(); err != nil {
		return nil, err
	}
	if err := r.Database.View(r.load); err != nil {
		return nil, err
	}
	if err := r.Settings.openCache(cfg); err != nil {
		r.Close()
		return nil, err
	}
	r.applier.announceConfig()
	return r, nil
}

// assemble makes the parts that depend on the partitions and the identity. Each depends only on earlier ones.
func (r *Replica) assemble(cfg Config) {
	e, life, db, partitions := r.env, r.Lifecycle, r.Database, r.Partitions
	r.Appender = newAppender(e, life, partitions, r.Health)
	r.Notifier = newNotifier(partitions)
	r.holderChanges = newHolderTracker(e, life.tasks, db, partitions, r.Identity)
	r.Shards = newShards(e, cfg, db, partitions, r.Identity, r.Health)
	r.Stager = &Stager{
		env:           e,
		db:            db,
		partitions:    partitions,
		shards:        r.Shards,
		holderChanges: r.holderChanges,
		signer:        &ackSigner{keys: r.Identity.keys, roots: r.Shards.roots},
		maxBytes:      cfg.StagedBytes,
	}
	r.Repairs = &Repairs{env: e, db: db, partitions: partitions, shards: r.Shards}
	r.Origins = &Origins{env: e, db: db, partitions: partitions, identity: r.Identity}
	r.Recent = &RecentRecords{partitions: partitions}
	r.Sync = &SyncMonitor{env: e, db: db, partitions: partitions, identity: r.Identity, health: r.Health, recent: r.Recent}
	r.puller = newPuller(e, life.tasks, partitions, r.Identity, r.Health)
	r.Gossip = r.puller.progress
	r.scrubber = &scrubber{
		env:        e,
		db:         db,
		partitions: partitions,
		identity:   r.Identity,
		shards:     r.Shards,
		repairs:    r.Repairs,
		onChecked:  cfg.OnChecked,
	}
	r.joiner = &joiner{
		env:         e,
		partitions:  partitions,
		identity:    r.Identity,
		appender:    r.Appender,
		shards:      r.Shards,
		filledPeers: cfg.FilledPeers,
		joinOffset:  make([]atomic.Int64, cfg.Partitions),
	}
	r.checkpointer = &checkpointer{
		env:          e,
		tasks:        life.tasks,
		db:           db,
		partitions:   partitions,
		identity:     r.Identity,
		appender:     r.Appender,
		health:       r.Health,
		logRetention: cfg.LogRetention,
		incarnation:  cfg.Incarnation,
		progress:     make([]checkpointProgress, cfg.Partitions),
	}
	r.applier = &applier{
		env:           e,
		db:            db,
		partitions:    partitions,
		identity:      r.Identity,
		shards:        r.Shards,
		holderChanges: r.holderChanges,
		notifier:      r.Notifier,
		recent:        r.Recent,
		puller:        r.puller,
		fail:          life.fail,
		onBarrier:     r.Appender.barrierApplied,
		onMark:        r.checkpointer.markApplied,
		onConfig:      cfg.OnConfig,
	}
}

// assembleServices makes the parts that have no state of their own. They work on the parts that assemble has made.
func (r *Replica) assembleServices() {
	e := r.env
	r.Freshness = &Freshness{
		env:        e,
		health:     r.Health,
		life:       r.Lifecycle,
		partitions: r.Partitions,
		appender:   r.Appender,
		shards:     r.Shards,
		sync:       r.Sync,
		applier:    r.applier,
		puller:     r.puller,
	}
	r.Clock = &LogClock{
		db:         r.Database,
		partitions: r.Partitions,
		appender:   r.Appender,
		sync:       r.Sync,
	}
	r.Settings = &Settings{
		env:        e,
		health:     r.Health,
		life:       r.Lifecycle,
		db:         r.Database,
		partitions: r.Partitions,
		appender:   r.Appender,
		shards:     r.Shards,
		identity:   r.Identity,
		sync:       r.Sync,
		freshness:  r.Freshness,
		clock:      r.Clock,
	}
	r.Inspector = &Inspector{
		env:           e,
		health:        r.Health,
		partitions:    r.Partitions,
		shards:        r.Shards,
		sync:          r.Sync,
		freshness:     r.Freshness,
		holderChanges: r.holderChanges,
	}
	r.upkeep = &upkeep{
		env:        e,
		db:         r.Database,
		partitions: r.Partitions,
		appender:   r.Appender,
		shards:     r.Shards,
		sync:       r.Sync,
		applier:    r.applier,
		scrubber:   r.scrubber,
		evictor:    &evictor{db: r.Database, partitions: r.Partitions, shards: r.Shards},
	}
}

// load reads into memory what is needed often: CONFIGs, heads, stores and counters.
func (r *Replica) load(tx store.Txn) error {
	for _, p := range r.Partitions.all {
		conf, ok, err := meta.ReadConfig(tx, p.id)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if err := r.Partitions.checkConfig(conf); err != nil {
			return err
		}
		p.conf.Store(&conf)
	}
	for _, p := range r.Partitions.data {
		if err := r.Database.rotationRecords.load(tx, p.id); err != nil {
			return err
		}
		if err := r.loadPartition(tx, p); err != nil {
			return err
		}
	}
	if !state.Absent(tx, state.LeftGenerationKey(r.Log.Generation())) {
		r.Log.Leave()
	}
	head, err := control.ReadHead(tx)
	if err != nil {
		return err
	}
	r.Partitions.control.setHead(head)
	r.Recent.load()
	r.Partitions.protectedBefore, err = control.SeenProtected(tx)
	if err != nil {
		return err
	}
	return r.Shards.load(tx)
}

func (r *Replica) loadPartition(tx store.Txn, p *partitionState) error {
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
	if err := r.holderChanges.load(tx, head, p.id); err != nil {
		return err
	}
	return r.Identity.loadStores(tx, p.id)
}

// Start begins all work that needs no Kafka, which includes applying the records of peers. It returns at once.
func (r *Replica) Start(peers Peers) {
	r.spawn(
		r.applier.run,
		r.upkeep.membersLoop,
		r.upkeep.gcLoop,
		r.scrubber.run,
		r.verifyLoop,
		r.Settings.cacheLoop,
		r.Repairs.noteMissingLoop,
		func(ctx context.Context) { r.holderChanges.run(ctx, peers) },
		func(ctx context.Context) { r.puller.run(ctx, peers) },
	)
}

// ReadLog begins to read the connected log at from, which Cursors has returned. It returns at once. The start is
// complete when Health has no finding that delays it.
func (r *Replica) ReadLog(from map[dsv.Partition]commitlog.Cursor) error {
	if err := r.Log.Start(from); err != nil {
		return err
	}
	r.Partitions.leaveIfClosed()
	r.spawn(r.joiner.run, r.checkpointer.run)
	return nil
}

func (r *Replica) spawn(loops ...func(context.Context)) {
	for _, loop := range loops {
		r.Lifecycle.tasks.Go(func() { loop(r.Lifecycle.tasks.Ctx) })
	}
}

// Close ends all work and waits for it. The caller closes the log and the store afterwards.
func (r *Replica) Close() {
	r.Lifecycle.cancel()
	r.Lifecycle.tasks.Close()
}

// Leave makes this store neither read nor write its log again, even after a restart, because the operator builds a
// new log on its state. It does nothing if the store follows a later generation, which another run may have made.
func (r *Replica) Leave(generation int) {
	own := r.Log.Generation()
	if own > generation {
		return
	}
	r.Log.Leave()
	// A disk that is too full to note this takes no writes either.
	_ = r.Database.update(context.Background(), store.ReadWriteReserve, func(tx store.Txn) error {
		return tx.Put(state.LeftGenerationKey(own), nil)
	})
}
