package badger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/pace"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/rowcache"
)

// Store implements store.Backend, on disk or in memory.
type Store struct {
	db        *badgerdb.DB
	opt       Options
	key       []byte // Badger reads the encryption key until it is closed.
	space     spaceGuard
	churn     churn
	snapshots snapshots
	cache     *rowcache.Cache
	feed      store.Feed
	writer    chan struct{} // holds an element while a writable transaction is open

	open     sync.RWMutex    // read-locked by each operation of a transaction
	ctx      context.Context // cancelled by Close, while it holds open
	cancel   context.CancelFunc
	ballast  sync.WaitGroup
	reclaims sync.WaitGroup

	keepsBallast atomic.Bool // keepBallast runs

	wal         *wal
	syncMu      sync.Mutex // guards syncing, waiting and durable
	syncEnded   *sync.Cond
	syncing     bool        // a sync is in progress
	waiting     int         // callers in sync
	nextSync    time.Time   // earliest start of the next sync, owned by the sync in progress
	durable     uint64      // newest commit that is known to be on the disk
	syncPlanned atomic.Bool // a sync will start within SyncWithin

	failed         atomic.Pointer[error] // why no transaction may begin
	knownBadBlocks atomic.Uint64         // count of badBlocks when the tables were last found intact
	overdue        atomic.Int32          // disk operations that have taken longer than stallTimeout so far
	syncs          pace.Meter

	unlock     func() error
	intact     atomic.Bool
	unpin      func() // releases the path from pin
	locationID string
}

// Open verifies all tables of the store in opt.Dir and opens it, or creates a store if there is none.
// ErrCorrupt means that the directory must be rebuilt from elsewhere. ErrVersion means that the directory is intact,
// but has another format. Neither case deletes a row.
func Open(opt Options) (*Store, error) {
	opt, err := opt.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("store: options: %w", err)
	}
	if err := os.MkdirAll(opt.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}

	// The directory is pinned first, because a disk may be mounted over it while the store opens.
	configuredDir := opt.Dir
	dir, unpin := pin(configuredDir)
	opt.Dir = dir

	// Badger's own lock is not enough: it is released before the clean mark is written.
	lock := filepath.Join(dir, lockName)
	unlock, err := disk.Lock(lock)
	if err != nil {
		unpin()
		return nil, fmt.Errorf("store: lock %s: %w", configuredDir, err)
	}

	s, err := openLocked(opt)
	if err != nil {
		// After ErrCorrupt, Badger may have panicked, and its goroutines may still use the pinned path.
		if !errors.Is(err, store.ErrCorrupt) {
			unpin()
		}
		return nil, fmt.Errorf("store: open %s: %w", configuredDir, errors.Join(err, unlock()))
	}
	s.unlock = unlock
	s.unpin = unpin
	s.space.configuredDir = configuredDir
	s.space.lock, err = os.Stat(lock)
	if err == nil {
		s.locationID, err = locationID(lock)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// openLocked opens the store in a directory that the caller has pinned and locked.
func openLocked(opt Options) (s *Store, err error) {
	full, err := makeRoom(opt)
	if err != nil {
		return nil, err
	}
	key := bytes.Clone(opt.EncryptionKey.Reveal())
	defer func() {
		if err != nil {
			clear(key)
		}
	}()

	// The write-ahead logs must be durable before Badger turns them into tables.
	w := &wal{dir: opt.Dir, fsync: opt.fsync, full: hook.Override(hook.WALFull, opt.memTable-32<<10)}
	if err := errors.Join(w.dropEmpty(), w.syncAll()); err != nil {
		return nil, err
	}

	engine := badgerOptions(opt, key)
	if full {
		// There is no room to compact the newest tables, so compaction is put off.
		engine.NumLevelZeroTables = 10
		engine.NumLevelZeroTablesStall = 20
	}
	existed, err := verify(engine)
	if err != nil {
		return nil, err
	}

	// The clean mark must be gone before Badger can begin a table, or verify would take that table for damage. So a
	// start that fails from here on counts as a crash.
	closedAt, clean, err := consumeCleanMark(opt.Dir)
	if err != nil {
		return nil, err
	}
	db, err := openEngine(engine)
	if err != nil {
		return nil, err
	}
	if err := w.openNewest(); err != nil {
		return nil, errors.Join(err, db.Close())
	}

	s = newStore(db, opt)
	s.key = key
	s.wal = w
	closedCleanly := clean && closedAt == s.durable
	s.intact.Store(closedCleanly || !existed)
	if full {
		s.space.credit = startCredit
	}
	s.startBallast()
	if existed {
		s.churn.deleted.Store(minDeleted) // The last run may have ended before its reclaim.
	}
	if engine, patched := any(db).(reclaimer); patched {
		s.reclaims.Go(func() { s.reclaimLoop(engine) })
	}
	return s, nil
}

// OpenMemory returns an empty store whose rows last only as long as the process.
func OpenMemory() *Store {
	opt := Options{memTable: hook.Override[int64](hook.MemTableSize, memTableSize), Logger: slog.New(slog.DiscardHandler)}
	db := crypt.Must(openEngine(badgerOptions(opt, nil).WithInMemory(true)))
	s := newStore(db, opt)
	s.wal = &wal{}
	s.unlock = func() error { return nil }
	s.unpin = func() {}
	s.intact.Store(true)
	return s
}

func newStore(db *badgerdb.DB, opt Options) *Store {
	newest := db.MaxVersion()
	s := &Store{
		db:        db,
		opt:       opt,
		space:     spaceGuard{opt: opt},
		cache:     rowcache.New(newest),
		durable:   newest,
		snapshots: snapshots{newest: newest, open: map[uint64]int{}},
		writer:    make(chan struct{}, 1),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.syncEnded = sync.NewCond(&s.syncMu)
	s.knownBadBlocks.Store(badBlocks(db))
	return s
}

// Intact implements store.Backend. The package comment lists how rows can go missing.
func (s *Store) Intact() bool { return s.intact.Load() }

// LocationID implements store.Backend. Two copies of a directory, or one volume on two machines, have different ids, as
// far as the system can tell them apart.
func (s *Store) LocationID() string { return hook.StoreLocationID(s.locationID) }

// MarkChecked implements store.Backend.
func (s *Store) MarkChecked() { s.intact.Store(true) }

// Begin implements store.Store.
func (s *Store) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	writable := mode != store.ReadOnly
	if writable {
		select {
		case s.writer <- struct{}{}:
		case <-s.ctx.Done():
			return nil, store.ErrClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if err := s.failed.Load(); err != nil {
		if writable {
			<-s.writer
		}
		return nil, *err
	}

	t := &txn{s: s, mode: mode, revision: s.snapshots.begin()}
	if writable {
		t.badger = s.db.NewTransactionAt(t.revision, true)
		t.writes = map[string][]byte{}
		t.endStallWatch = s.watchForStall()
		t.expiry = time.AfterFunc(writeTimeout, func() { _ = t.abort(store.ErrExpired) })
	}
	return t, nil
}

// Watch implements store.Store.
func (s *Store) Watch(ctx context.Context, prefixes ...[]byte) (*store.Watcher, error) {
	return s.feed.Watch(ctx, prefixes...)
}

// Close implements store.Store. If it succeeds, Intact has the same value after the next Open.
func (s *Store) Close() error {
	s.open.Lock()
	closed := s.ctx.Err() != nil
	s.cancel()
	s.open.Unlock()
	if closed {
		return nil
	}
	s.feed.End(store.ErrClosed)
	s.ballast.Wait()
	s.reclaims.Wait()

	err := s.sync(s.snapshots.last())
	errClosed := store.ErrClosed
	failure := s.failed.Swap(&errClosed)
	if failure != nil {
		err = *failure
	}
	var last uint64
	if err == nil {
		// After a failure Badger may have no memtable, and MaxVersion would panic.
		last = s.db.MaxVersion()
	}

	errFull := s.space.check(2*s.opt.memTable, min(s.opt.FreeFloor, 1))
	if errFull != nil && !hook.CloseOnFullDisk() {
		// Closing Badger writes a table, which could kill the process on a full disk. So Badger is left running.
		// It keeps its key, or it would encrypt its next data key with zeros. It keeps the pinned path too,
		// or that path could lead it into another directory.
		err = errors.Join(err, errFull)
	} else {
		defer s.unpin()
		err = errors.Join(err, s.db.Close())
		clear(s.key)
	}
	err = errors.Join(err, s.wal.close())

	onDisk := s.opt.Dir != ""
	if err == nil && onDisk && s.intact.Load() {
		err = writeCleanMark(s.opt.Dir, last)
	}
	return errors.Join(err, s.unlock())
}
