package sealed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/rowcache"
)

// Options are the options of Open.
type Options struct {
	// Owner names the cluster and the node. A namespace keeps its first owner.
	Owner string
	// EncryptionKey has 32 bytes. The caller may wipe it after Open.
	EncryptionKey dsv.Secret
	// Rotating lets an empty store begin beside the rows of another key. Otherwise Open returns ErrOtherKey.
	Rotating bool
	// CleanMark is the path of the local file that marks a clean close.
	CleanMark string
	// Repairable, if set, is the prefix of rows that the caller checks and repairs itself. Such a row reads as empty
	// if it fails its seal. Any other gives store.ErrCorrupt.
	Repairable string
	// HasRoom, if set, reports whether there is room for new work. Without room, store.ReadWrite can only delete.
	HasRoom func() bool
	// Uncached makes every read ask the database, so that a benchmark can measure that.
	Uncached bool
	// Logger gets warnings and errors. If it is nil, they are dropped.
	Logger *slog.Logger
}

// Store implements store.Backend.
type Store struct {
	db     driver.DB
	opt    Options
	sealer sealer
	feed   store.Feed
	queue  queue
	cache  *rowcache.Cache // has every commit up to head
	writer chan struct{}   // holds an element while a writable transaction is open

	// Read-only transactions share these.
	gets      batcher[[]byte, readResult]
	pins      batcher[struct{}, *pin]
	pinned    newestPin
	pinSlots  chan struct{} // holds an element for each open pin
	snapshots chan struct{} // holds an element for each recently opened snapshot of a single reader

	head        atomic.Pointer[head]      // the newest that the database has acknowledged
	lastContact atomic.Pointer[time.Time] // when the database last returned a valid head
	unreachable atomic.Pointer[error]     // why the last poll failed
	gone        atomic.Bool
	intact      atomic.Bool
	beganEmpty  bool

	retryCtx  context.Context // once it is done, nothing is retried
	ctx       context.Context // ends with store.ErrClosed, or with the cause of a failure
	cancel    context.CancelCauseFunc
	tasks     sync.WaitGroup
	closeOnce sync.Once
}

// Open claims the namespace of db, which fences off any process that has it open. The store takes ownership of db, and
// closes it if Open fails. Once ctx has ended, the store still works, but no longer waits for a database that is
// unreachable.
func Open(ctx context.Context, db driver.DB, opt Options) (*Store, error) {
	if opt.EncryptionKey.Len() != 32 {
		return nil, errors.Join(errors.New("store: the encryption key must have 32 bytes"), db.Close())
	}
	opt.Logger = cmp.Or(opt.Logger, slog.New(slog.DiscardHandler))
	s := &Store{
		db:        db,
		opt:       opt,
		sealer:    newSealer(opt.EncryptionKey, opt.Repairable),
		writer:    make(chan struct{}, 1),
		pinSlots:  make(chan struct{}, maxPins),
		snapshots: make(chan struct{}, maxSnapshots),
		retryCtx:  ctx,
	}
	claiming, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	err := driver.ErrConflict
	for errors.Is(err, driver.ErrConflict) {
		err = s.claim(claiming)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}

	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.queue.wake = make(chan struct{}, 1)
	s.queue.written = s.head.Load().Commit
	s.cache = rowcache.New(s.queue.written)
	s.lastContact.Store(new(time.Now()))
	s.feed.Staleness = func() time.Duration { return time.Since(*s.lastContact.Load()) }
	s.gets.send = s.get
	s.pins.send = s.openPin
	s.tasks.Go(s.expirePins)
	s.tasks.Go(s.writeQueue)
	s.tasks.Go(s.poll)
	s.tasks.Go(s.watchForeignWrites)
	return s, nil
}

// claim makes one attempt to take the namespace over, and finds out whether the store is intact.
func (s *Store) claim(ctx context.Context) error {
	snapshot, err := s.db.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	found, err := parseHead(snapshot.Head(), s.opt.Owner)
	if err != nil {
		return err
	}
	empty, err := s.checkKey(ctx, snapshot)
	if err != nil {
		return err
	}
	own := found.claimed()
	if err := s.db.Commit(ctx, found.raw, own.raw, nil); err != nil {
		return err
	}
	s.head.Store(own)
	s.beganEmpty = empty
	s.intact.Store(empty || s.cleanMarkMatches(found))
	return RemoveCleanMark(s.opt.CleanMark)
}

// BeganEmpty reports whether the store had no rows when it was opened.
func (s *Store) BeganEmpty() bool { return s.beganEmpty }

// Intact implements store.Backend.
func (s *Store) Intact() bool { return s.intact.Load() }

// MarkChecked implements store.Backend.
func (s *Store) MarkChecked() { s.intact.Store(true) }

// LocationID implements store.Backend. It differs after each Open, since a database cannot be distinguished from a copy of it.
func (s *Store) LocationID() string { return s.head.Load().Process }

// Stalled implements store.Backend.
func (s *Store) Stalled() bool {
	return s.Unreachable() == nil && s.queue.longestWait() >= unreachableAfter
}

// Gone implements store.Backend.
func (s *Store) Gone() bool { return s.gone.Load() }

// Server returns driver.DB.Server.
func (s *Store) Server() string { return s.db.Server() }

// Watch implements store.Store.
func (s *Store) Watch(ctx context.Context, prefixes ...[]byte) (*store.Watcher, error) {
	return s.feed.Watch(ctx, prefixes...)
}

// Done is closed when the store has failed or is closed.
func (s *Store) Done() <-chan struct{} { return s.ctx.Done() }

// Err returns why Done was closed, and nil before.
func (s *Store) Err() error { return context.Cause(s.ctx) }

// failure wraps cause as a store.ErrFailed, but leaves out that error's text, which is about a disk.
func failure(cause error) error { return fmt.Errorf("%w%.0w", cause, store.ErrFailed) }

// fail ends the store, and returns the first cause that was given.
func (s *Store) fail(cause error) error {
	s.cancel(failure(cause))
	s.feed.End(s.Err())
	return s.Err()
}

// Close implements store.Store. It does not need the database. A commit that is under way gets store.ErrFailed.
func (s *Store) Close() (err error) {
	s.closeOnce.Do(func() {
		s.cancel(store.ErrClosed)
		s.feed.End(s.Err())
		s.tasks.Wait()
		_ = s.db.Close() // All commits are durable, and a connection that had broken is no fault of the store.
		intact := s.Intact() && !s.Gone() && !errors.Is(s.Err(), store.ErrFailed)
		if intact {
			err = s.writeCleanMark(s.head.Load())
		}
	})
	return err
}
