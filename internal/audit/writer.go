package audit

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// diskTimeout is how long a request waits for the disk, or for another request that writes to it.
const diskTimeout = 2 * time.Second

var (
	errClosed      = errors.New("the audit log is not open")
	errDiskTimeout = errors.New("the disk does not answer")
)

// writer guards the chain. No request waits long for it, so a gateway whose disk hangs serves with the shards of
// others.
type writer struct {
	log *slog.Logger

	appendLock  chan struct{} // the lock for appending
	chain       atomic.Pointer[chain.Chain]
	failure     atomic.Pointer[error] // stays until the chain is opened again
	stuck       atomic.Bool           // a wait has timed out, and the lock has not been released since
	syncOverdue atomic.Bool           // a wait for a sync has timed out, and no sync has finished since

	jobs   chan func()                   // run by work
	dirty  chan struct{}                 // asks for a sync soon
	urgent chan struct{}                 // asks for a sync now
	round  atomic.Pointer[chan struct{}] // is closed at the end of the next sync that begins
}

func newWriter(log *slog.Logger) *writer {
	w := &writer{
		log:        log,
		appendLock: make(chan struct{}, 1),
		jobs:       make(chan func()),
		dirty:      make(chan struct{}, 1),
		urgent:     make(chan struct{}, 1),
	}
	w.failure.Store(&errClosed)
	w.round.Store(new(make(chan struct{})))
	return w
}

// signal sends on c without blocking, and reports whether it could.
func signal(c chan struct{}) bool {
	select {
	case c <- struct{}{}:
		return true
	default:
		return false
	}
}

// err returns why nothing can be recorded now, or nil.
func (w *writer) err() error {
	if failure := w.failure.Load(); failure != nil {
		return *failure
	}
	if w.syncOverdue.Load() || w.stuck.Load() && len(w.appendLock) > 0 {
		return errDiskTimeout
	}
	return nil
}

// fail stops all appends until the chain is opened again.
func (w *writer) fail(err error) {
	before := w.failure.Swap(&err)
	if before == nil || before == &errClosed {
		w.log.Error("this node cannot write its audit log, and gives readers no shards until it can", "err", err)
	}
	signal(w.dirty)
}

func (w *writer) lock() error {
	if signal(w.appendLock) {
		return nil
	}
	select {
	case w.appendLock <- struct{}{}:
		return nil
	case <-time.After(diskTimeout):
		w.stuck.Store(true)
		return errDiskTimeout
	}
}

func (w *writer) unlock() {
	w.stuck.Store(false)
	<-w.appendLock
}

// unlockAfter calls write, and then unlock. A system call cannot be interrupted, so both run in a goroutine that the
// caller abandons after a timeout. That goroutine keeps the lock, so there is never a second one.
func (w *writer) unlockAfter(write func() (uint64, error)) (uint64, error) {
	var sequence uint64
	var err error
	done := make(chan struct{})
	job := func() {
		sequence, err = write()
		w.unlock()
		close(done)
	}
	select {
	case w.jobs <- job:
	default:
		go job()
	}
	timeout := time.NewTimer(diskTimeout)
	defer timeout.Stop()
	select {
	case <-done:
		return sequence, err
	case <-timeout.C:
		w.stuck.Store(true)
		return 0, errDiskTimeout
	}
}

// work runs the jobs of unlockAfter until ctx ends. A new goroutine would have to grow its stack for each.
func (w *writer) work(ctx context.Context) {
	for {
		select {
		case job := <-w.jobs:
			job()
		case <-ctx.Done():
			return
		}
	}
}

// append returns the sequence number of the first record. It must be called with the lock.
func (w *writer) append(records ...*auditpb.Record) (sequence uint64, err error) {
	if failure := w.failure.Load(); failure != nil {
		return 0, *failure
	}
	encoded := make([]chain.Record, len(records))
	for i, r := range records {
		encoded[i] = chain.Record{Bytes: wire.Marshal(r), Time: indexedTime(r), Tags: tagsOf(r)}
	}
	sequence, err = w.chain.Load().Append(encoded...)
	if err != nil {
		w.fail(err)
	}
	signal(w.dirty)
	return sequence, err
}

// sync makes all records durable. One goroutine calls it.
func (w *writer) sync() {
	round := w.round.Swap(new(make(chan struct{})))
	defer close(*round)
	if w.failure.Load() == nil {
		if err := w.chain.Load().Sync(); err != nil {
			w.fail(err)
		}
	}
	w.syncOverdue.Store(false)
}

// close syncs for the last time. No record gets in between, unless the disk hangs.
func (w *writer) close() {
	if w.lock() == nil {
		defer w.unlock()
	}
	w.sync()
	w.failure.Store(&errClosed)
}

// awaitSync requests a sync, and reports whether a complete one has run within diskTimeout.
func (w *writer) awaitSync() bool {
	round := w.round.Load()
	signal(w.urgent)
	select {
	case <-*round:
		return true
	case <-time.After(diskTimeout):
		return false
	}
}

// awaitDurable returns nil once a record is on the disk. All who wait share one sync.
func (w *writer) awaitDurable(sequence uint64) error {
	c := w.chain.Load()
	if c.Durable().Sequence < sequence && !w.awaitSync() {
		w.syncOverdue.Store(true)
		signal(w.urgent) // The sync may have ended just now, and only the end of another resets the flag.
	}
	if c.Durable().Sequence < sequence {
		return errDiskTimeout
	}
	return nil
}
