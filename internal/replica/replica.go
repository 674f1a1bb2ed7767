package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/limit"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// Config of a replica. Everything but Logger and Home is required.
type Config struct {
	Node       dsv.NodeID
	ClusterID  string
	Quorum     dsv.Quorum
	Partitions int
	Store      store.Store
	Log        *commitlog.Log
	RowKey     dsv.Secret // 32 bytes, derived from the node's root key
	MemberKey  dsv.Secret // seed of the key that CONFIG has for this node, 32 bytes
	// Clean means that the store is new or was closed cleanly. If not, it gets a new id
	// and all its rows are checked.
	Clean bool
	// Home tells where the store lies. If it has changed and the store is not Clean, a process may
	// still have the directory that this one was copied from.
	Home string
	// Checked is called when all rows are checked. Until then the store must not pass for Clean,
	// however often it is opened and closed. nil: nobody has to know.
	Checked func()
	// Changed is called with each newer CONFIG, first of all with the one that the store has. It must
	// not block. nil: nobody has to know.
	Changed func(meta.Config)
	// Room returns whether new writes may begin: the disk has space for what comes until they
	// end. nil: always.
	Room func() bool
	// Hangs returns whether a write has waited seconds for the disk. nil: never.
	Hangs func() bool
	// Filled returns the other members that have their shards, as far as this node hears. See EmptyDisk.
	// nil: it takes no notice of them.
	Filled      func() []dsv.NodeID
	Incarnation dsv.Incarnation
	StagedBytes int64 // the most bytes of staged shards; more are refused
	// KeepLog is how long records stay in the log at least; 0: nobody deletes any.
	KeepLog time.Duration
	Logger  *slog.Logger
}

// Replica is one node's copy of the cluster's data.
type Replica struct {
	cfg        Config
	seal       sealer
	latch      *latches
	wait       *waiters
	parts      []*part
	control    *part
	book       atomic.Pointer[auth.TokenSet]
	behind     atomic.Pointer[behind]
	oldLog     atomic.Bool   // k others have told of a later log
	keys       proof.Store   // of this store
	displaced  atomic.Bool   // see Displaced
	wrongKey   atomic.Bool   // the log, read to its end, has named another member key
	former     []proof.Store // earlier ones, which may still be in force at others
	exclusive  []proof.Store // the current keys, and the former keys that no other process can have
	member     ed25519.PrivateKey
	signer     signer
	roots      roots
	stats      counters
	summing    sync.Mutex   // one state of a partition
	mayNotTrim atomic.Value // a string: see MayNotTrim
	changes    *lru.Cache[dsv.Path, *wire.Change]
	checked    atomic.Bool // the audit after an unclean close is done
	filled     atomic.Bool // this store had all its shards once
	waits      atomic.Bool // see EmptyDisk
	rekeyed    bool        // the node has another member key than before: see compareKeys
	tookState  bool        // from elsewhere, so it may give a former store of this node to another: see OwnStores
	told       uint64      // the epoch that Config.Changed has heard of
	clearing   atomic.Bool // there may be work for clearDestroyed

	tasks         *Tasks
	ownersChanged chan struct{}         // has one element after a change of owners
	missing       chan state.ShardRef   // to be noted by missingLoop
	helping       sync.Map              // by member: a chan struct{} that is full while Help is at work for it
	stuck         atomic.Pointer[error] // why no record is applied for now
	failed        context.Context       // ends with the reason why the replica cannot go on
	setFailed     context.CancelCauseFunc
	life          context.Context // ends when the replica has failed or is closed
	end           context.CancelFunc
}

type counters struct {
	shards, holes, staged, damaged atomic.Int64
	stagedBytes                    limit.Quota // by coordinator, so that one that stages without end cannot keep the others from writing
}

// New reads the state from the store. It checks all metadata, and returns ErrDamaged if some are lost.
func New(cfg Config) (*Replica, error) {
	if cfg.RowKey.Len() != 32 || cfg.MemberKey.Len() != 32 {
		return nil, errors.New("replica: the row key and the member key must have 32 bytes")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r := &Replica{
		cfg:    cfg,
		member: ed25519.NewKeyFromSeed(cfg.MemberKey.Reveal()),
		seal:   sealer{base: cfg.RowKey.Reveal(), node: cfg.Node},
		latch:  &latches{last: map[dsv.TxID]chan struct{}{}},
		wait:   &waiters{tx: map[dsv.TxID]chan Event{}},

		tasks:         NewTasks(),
		ownersChanged: make(chan struct{}, 1),
		missing:       make(chan state.ShardRef, maxMissing),
	}
	r.failed, r.setFailed = context.WithCancelCause(context.Background())
	r.life, r.end = context.WithCancel(r.failed)
	for p := range cfg.Partitions {
		r.parts = append(r.parts, &part{id: dsv.Partition(p), index: &stagedIndex{txs: map[dsv.TxID]*stagedEntry{}, byPath: map[dsv.Path][]dsv.TxID{}}})
	}
	r.control = &part{id: commitlog.Control}
	r.clearing.Store(true)
	if err := r.openStoreKeys(); err != nil {
		return nil, err
	}
	r.roots.good, _ = lru.New[meta.Root, bool](rememberedRoots) // it only refuses a size below 1
	r.changes, _ = lru.New[dsv.Path, *wire.Change](MaxChanges)
	r.signer.keys, r.signer.roots, r.roots.cluster = r.keys, &r.roots, cfg.ClusterID
	if err := r.verify(); err != nil {
		return nil, err
	}
	if err := r.View(r.load); err != nil {
		return nil, err
	}
	r.tellMembers()
	return r, nil
}

// load reads into memory what is needed often: positions, clocks, settings and counters.
func (r *Replica) load(tx store.Txn) error {
	for _, p := range r.all() {
		conf, ok, err := meta.ReadConfig(tx, p.id)
		if err != nil {
			return err
		}
		if ok {
			if err := r.checkConfig(conf); err != nil {
				return err
			}
			p.conf.Store(&conf)
		}
	}
	for _, p := range r.parts {
		if err := r.loadPart(tx, p); err != nil {
			return err
		}
	}
	if !state.Absent(tx, state.LeftKey(r.cfg.Log.Generation())) {
		r.cfg.Log.Leave()
	}
	filled, err1 := store.Value(tx, state.FilledKey())
	shards, err2 := tx.Count([]byte("rs"))
	holes, err3 := state.CountMissing(tx)
	r.filled.Store(filled != nil)
	r.stats.shards.Store(int64(shards))
	r.stats.holes.Store(int64(holes))
	return errors.Join(err1, err2, err3, r.loadSettings(tx), state.EachStaged(tx, r.loadStaged))
}

// loadPart reads the head and the stores of a partition, and this node's notes on it.
func (r *Replica) loadPart(tx store.Txn, p *part) error {
	head, err1 := meta.ReadHead(tx, p.id)
	walk, err2 := store.Value(tx, state.NewRankKey(p.id))
	known, err3 := store.Value(tx, state.OwnersConfirmedKey(p.id))
	p.setHead(head)
	p.walk.Store(walk != nil)
	if len(known) == 8 {
		p.ownersConfirmedAt.Store(min(int64(binary.BigEndian.Uint64(known)), head.OwnersChangedAt)) // the note may be of a state that was given up
	} else if known != nil {
		err3 = state.ErrRow
	}
	return errors.Join(err1, err2, err3, r.loadStores(tx, p.id))
}

// loadStaged counts a staged transaction, and adds it to the index.
func (r *Replica) loadStaged(t dsv.TxID, s *state.Staged) error {
	paths, err := state.ChangedBy(s)
	if err != nil || int(t.Partition) >= len(r.parts) {
		return state.ErrRow
	}
	if t.T0 > r.parts[t.Partition].headNow().E+meta.MaxSkew+meta.MaxStep { // a new log has set the clock back: it can neither commit nor expire
		paths = nil
	}
	r.stats.staged.Add(1)
	r.stats.stagedBytes.Release(s.Coordinator, -int64(s.Bytes))
	index := r.parts[t.Partition].index
	index.begin(t, paths, time.UnixMicro(s.SinceUs)) // the brokers can make a node start again
	index.written(t, true)
	return nil
}

// Start begins to read the log from its Cursors. It returns at once; Ready reports when the node may
// serve.
func (r *Replica) Start(from map[dsv.Partition]commitlog.Cursor, ask Ask) error {
	if err := r.cfg.Log.Start(from); err != nil {
		return err
	}
	r.leaveEnded()
	for _, loop := range []func(context.Context){r.applyLoop, r.joinLoop, r.membersLoop, r.settleLoop, r.auditLoop, r.scrubLoop, r.missingLoop, r.trimLoop} {
		r.tasks.Go(func() { loop(r.tasks.Ctx) })
	}
	r.tasks.Go(func() { r.ownersLoop(r.tasks.Ctx, ask) })
	return nil
}

// Close ends all work. The caller closes the log and the store afterwards.
func (r *Replica) Close() {
	r.end()
	r.tasks.Close()
}

// Failed is closed when the replica cannot go on: a record could not be applied, the
// configuration differs from the cluster's, or another process runs as this node.
func (r *Replica) Failed() <-chan struct{} { return r.failed.Done() }

// Err returns why Failed was closed, nil before that.
func (r *Replica) Err() error { return context.Cause(r.failed) }

func (r *Replica) fail(err error) {
	if r.Err() == nil {
		r.setFailed(err)
		r.cfg.Logger.Error("this node stops applying the log", "err", err)
	}
}

// View runs f on a snapshot of the newest applied state.
func (r *Replica) View(f func(store.Txn) error) error {
	return r.storeError(store.View(context.Background(), r.cfg.Store, f)) // reading waits for nobody
}

// Read is Replica.View for an f with a result.
func Read[T any](r *Replica, f func(store.Txn) (T, error)) (v T, err error) {
	err = r.View(func(tx store.Txn) (err error) { v, err = f(tx); return err })
	return v, err
}

// change runs f in a transaction and commits it, unless f returns an error. It returns
// when all that f wrote and read is on the disk. ctx only limits the wait for the
// transaction to begin.
func (r *Replica) change(ctx context.Context, mode store.Mode, f func(store.Txn) error) error {
	return r.storeError(store.Transact(ctx, r.cfg.Store, mode, withSync, f))
}

// sync returns when all that is committed is on the disk.
func (r *Replica) sync(ctx context.Context) error {
	return r.change(ctx, store.ReadOnly, func(store.Txn) error { return nil })
}

// changeShards is change for shards and holes: what f notes in out is published after the commit. What
// concerns only shards that are lost or were made again need not wait for the disk: after a power cut all
// shards are looked at anyway.
func (r *Replica) changeShards(ctx context.Context, mode store.Mode, commit func(store.Txn) error, f func(tx store.Txn, out *applied) error) error {
	out := &applied{}
	err := store.Transact(ctx, r.cfg.Store, mode, commit, func(tx store.Txn) error { return f(tx, out) })
	if err == nil {
		r.publish(out)
	}
	return r.storeError(err)
}

// The two ways to commit: one waits for the disk.
var withSync, noSync = store.Txn.Commit, store.Txn.CommitNoSync

// storeError turns errors of the store into those that users see. It stops the replica if the disk has failed.
func (r *Replica) storeError(err error) error {
	switch {
	case errors.Is(err, store.ErrFailed):
		r.fail(err)
		return &dsv.Error{Kind: ErrStopped.Kind, Code: ErrStopped.Code, Detail: ErrStopped.Detail, Err: err} // a client asks another node
	case errors.Is(err, store.ErrDiskFull):
		return &dsv.Error{Kind: dsv.KindDiskFull, Code: dsv.CodeDiskFull, Detail: "the disk of a node that has to store this is full", Err: err}
	case errors.Is(err, store.ErrTxnTooBig), errors.Is(err, store.ErrTooLarge):
		return &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Detail: "the request is too large to be stored at once; split it", Err: err}
	}
	return err
}

// Tokens returns the tokens in force.
func (r *Replica) Tokens() *auth.TokenSet { return r.book.Load() }

// These return parts of the Config, and the id of this store.
func (r *Replica) Node() dsv.NodeID     { return r.cfg.Node }
func (r *Replica) Quorum() dsv.Quorum   { return r.cfg.Quorum }
func (r *Replica) Log() *commitlog.Log  { return r.cfg.Log }
func (r *Replica) ClusterID() string    { return r.cfg.ClusterID }
func (r *Replica) StoreID() dsv.StoreID { return r.keys.ID }
func (r *Replica) Partitions() int      { return r.cfg.Partitions }

// all returns the control partition and the others.
func (r *Replica) all() []*part { return append([]*part{r.control}, r.parts...) }

func (r *Replica) part(p dsv.Partition) *part {
	if p == commitlog.Control {
		return r.control
	}
	return r.parts[p]
}
