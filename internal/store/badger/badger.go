package badger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"

	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/store"
)

// Store implements store.Backend, on disk or in memory.
type Store struct {
	db        *badgerdb.DB
	opt       Options
	key       []byte // Badger reads it until it is closed
	floor     floor
	snapshots snapshots
	cache     *cache
	turn      chan struct{} // has an element while a transaction that may write is open

	open    sync.RWMutex    // held to read by each operation of a transaction
	life    context.Context // ends with Close, under open
	end     context.CancelFunc
	ballast sync.WaitGroup

	wal      *wal
	syncing  sync.Mutex
	synced   *sync.Cond            // over syncing: a sync has ended
	underway bool                  // a sync is under way
	waiting  int                   // calls of sync
	rested   time.Time             // the next sync comes then; set by the one under way
	durable  uint64                // the newest commit known to be on the disk
	failed   atomic.Pointer[error] // why nothing begins any more
	harmless atomic.Uint64         // the tables were sound after so many badBlocks
	late     atomic.Int32          // see watch
	soon     atomic.Bool           // a sync is due within SyncWithin

	unlock func() error
	whole  atomic.Bool
	unpin  func() // see pin
	home   string
}

// Open opens the store in opt.Dir, and makes it if there is none. It reads
// and checks all tables first. ErrCorrupt means that the directory has to be rebuilt
// from elsewhere, ErrVersion that nothing is wrong with it. No row is deleted then.
func Open(opt Options) (s *Store, err error) {
	if opt, err = opt.complete(); err != nil {
		return nil, fmt.Errorf("store: options: %w", err)
	}
	if err := os.MkdirAll(opt.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	named := opt.Dir
	dir, unpin := pin(named) // first: a disk may be mounted there while the store opens
	opt.Dir = dir
	lock := filepath.Join(dir, lockName)
	unlock, err := disk.Lock(lock) // Badger's own ends before the clean mark is written
	if err != nil {
		unpin()
		return nil, fmt.Errorf("store: lock %s: %w", named, err)
	}
	if s, err = openLocked(opt); err != nil {
		if !errors.Is(err, store.ErrCorrupt) { // a Badger that has panicked may still run
			unpin()
		}
		return nil, fmt.Errorf("store: open %s: %w", named, errors.Join(err, unlock()))
	}
	s.unlock, s.unpin, s.floor.named = unlock, unpin, named
	if s.floor.lock, err = os.Stat(lock); err == nil {
		s.home, err = home(lock)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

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
	w := &wal{dir: opt.Dir, fsync: opt.fsync, full: opt.memTable - 32<<10}
	if err := errors.Join(w.dropEmpty(), w.settle()); err != nil { // before tables are made of the logs
		return nil, err
	}
	engine := badgerOptions(opt, key)
	if full { // there is no room to merge the newest tables, which would kill the process
		engine.NumLevelZeroTables, engine.NumLevelZeroTablesStall = 10, 20
	}
	used, err := verify(engine)
	if err != nil {
		return nil, err
	}
	closedAt, clean, err := takeMark(opt.Dir) // before Badger may begin a table, see verify. So a start that fails from here on counts as a crash
	if err != nil {
		return nil, err
	}
	db, err := openEngine(engine)
	if err != nil {
		return nil, err
	}
	if err := w.find(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	s = newBadger(db, opt)
	s.key, s.wal = key, w
	s.whole.Store(clean && closedAt == s.durable || !used)
	if full {
		s.floor.credit = startCredit
	}
	s.ballast.Go(s.keepBallast)
	return s, nil
}

// OpenMemory returns an empty store that lives in memory: it is as durable as
// the process.
func OpenMemory() *Store {
	opt := Options{memTable: memTableSize, Logger: slog.New(slog.DiscardHandler)}
	db := crypt.Must(openEngine(badgerOptions(opt, nil).WithInMemory(true)))
	s := newBadger(db, opt)
	s.wal, s.unlock, s.unpin = &wal{}, func() error { return nil }, func() {}
	s.whole.Store(true)
	return s
}

func newBadger(db *badgerdb.DB, opt Options) *Store {
	newest := db.MaxVersion()
	s := &Store{
		db: db, opt: opt, floor: floor{opt: opt}, cache: newCache(newest), durable: newest,
		snapshots: snapshots{newest: newest, open: map[uint64]int{}},
		turn:      make(chan struct{}, 1),
	}
	s.life, s.end = context.WithCancel(context.Background())
	s.synced = sync.NewCond(&s.syncing)
	s.harmless.Store(badBlocks(db))
	return s
}

// Whole reports whether the store certainly has all its rows: the directory was new, or the
// last Close was complete. If not, rows may be missing (see the package introduction), and
// that stays so over any number of starts until Checked is called.
func (s *Store) Whole() bool { return s.whole.Load() }

// Home identifies where the directory lies. Two copies of it, or one volume on two machines, have
// different homes, as far as the system can tell them apart.
func (s *Store) Home() string { return s.home }

// Checked says that the caller has looked for all its rows, and knows which are missing.
func (s *Store) Checked() { s.whole.Store(true) }

// Begin starts a transaction.
func (s *Store) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	if mode != store.ReadOnly {
		select {
		case s.turn <- struct{}{}:
		case <-s.life.Done():
			return nil, store.ErrClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if err := s.failed.Load(); err != nil {
		if mode != store.ReadOnly {
			<-s.turn
		}
		return nil, *err
	}
	t := &txn{s: s, mode: mode, at: s.snapshots.begin()}
	t.badger = s.db.NewTransactionAt(t.at, mode != store.ReadOnly)
	if mode != store.ReadOnly {
		t.wrote, t.done = map[string][]byte{}, s.watch()
		t.timer = time.AfterFunc(writeWithin, func() { _ = t.drop(store.ErrExpired) })
	}
	return t, nil
}

// Close closes the store. If there was no error, the next Whole returns what it returns now.
func (s *Store) Close() error {
	s.open.Lock()
	closed := s.life.Err() != nil
	s.end()
	s.open.Unlock()
	if closed {
		return nil
	}
	s.ballast.Wait()
	err := s.sync(s.snapshots.last())
	ended := error(store.ErrClosed)
	if failed := s.failed.Swap(&ended); failed != nil {
		err = *failed
	}
	var last uint64
	if err == nil { // else Badger may have no memtable, and would panic
		last = s.db.MaxVersion()
	}
	if full := s.floor.check(2*s.opt.memTable, min(s.opt.FreeFloor, 1)); full != nil {
		err = errors.Join(err, full) // Badger would write a table now, and the process would die of it
	} else {
		defer s.unpin() // only now: a Badger that runs on must not get into another directory with that number
		err = errors.Join(err, s.db.Close())
		clear(s.key) // only now: a Badger that runs on would seal its next data key with zeros
	}
	err = errors.Join(err, s.wal.close())
	if err == nil && s.opt.Dir != "" && s.whole.Load() {
		err = writeMark(s.opt.Dir, last)
	}
	return errors.Join(err, s.unlock())
}

// snapshots counts open transactions by the commit that they see, so that
// Badger keeps what they may read and drops the rest.
type snapshots struct {
	mu     sync.Mutex
	newest uint64
	open   map[uint64]int
}

func (s *snapshots) begin() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[s.newest]++
	return s.newest
}

func (s *snapshots) end(at uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[at]--; s.open[at] == 0 {
		delete(s.open, at)
	}
}

// last returns the newest commit that transactions see.
func (s *snapshots) last() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest
}

// show lets transactions that begin from now on see a commit.
func (s *snapshots) show(at uint64, db *badgerdb.DB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest = at
	if at%64 != 0 { // looking for the oldest takes a while
		return
	}
	oldest := slices.Min(slices.AppendSeq([]uint64{at}, maps.Keys(s.open)))
	db.SetDiscardTs(oldest)
}
