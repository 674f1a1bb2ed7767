package store

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// Event is what one commit changed under the prefixes of a Watcher.
type Event struct {
	// Revision is what Txn.Revision returns in the first transaction that sees the commit.
	Revision uint64
	// Rows are in key order. A nil Value marks a deleted key.
	Rows []Row
}

// WatchBytes is about how much memory the events of one Watcher may take. Beyond that it misses them.
const WatchBytes = 16 << 20

// rowOverhead is what a queued row takes besides its key and value, in bytes.
const rowOverhead = 80

// Watcher queues the commits of a store, each once, complete and in order. A commit is in the queue before Commit or
// CommitNoSync returns. A Watcher never delays a writer, and is safe for concurrent use.
//
// To keep a copy of some rows, call Watch, read the rows in one transaction, and from then on apply the events
// whose Revision is above that of the transaction.
type Watcher struct {
	feed     *Feed
	prefixes []string
	ready    chan struct{}

	// The mutex of the feed guards these fields.
	events []Event
	size   int
	missed bool
	ended  error
}

// Ready receives a value when Take may have something new to return.
func (w *Watcher) Ready() <-chan struct{} { return w.ready }

// Take empties the queue and returns its events. It does not wait.
//
// ErrMissed means that the queue overflowed or that rows may have changed without a commit of this store. The
// caller must then read its rows again, and the watch goes on. Any other error is final.
func (w *Watcher) Take() ([]Event, error) {
	w.feed.mu.Lock()
	defer w.feed.mu.Unlock()
	events, missed := w.events, w.missed
	w.clear()
	switch {
	case w.ended != nil:
		return nil, w.ended
	case missed:
		return nil, ErrMissed
	}
	return events, nil
}

// Staleness returns how long ago the database last confirmed that it has exactly the commits that the store knows of. A
// store checks that about once a second. For a store inside the process, Staleness is 0.
func (w *Watcher) Staleness() time.Duration {
	if w.feed.Staleness == nil {
		return 0
	}
	return w.feed.Staleness()
}

func (w *Watcher) covers(key string) bool {
	return slices.ContainsFunc(w.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

func (w *Watcher) clear() {
	w.events = nil
	w.size = 0
	w.missed = false
}

func (w *Watcher) wake() {
	select {
	case w.ready <- struct{}{}:
	default:
	}
}

func (w *Watcher) invalidate() {
	w.clear()
	w.missed = true
	w.wake()
}

func (w *Watcher) add(revision uint64, writes map[string][]byte) {
	var rows []Row
	for key, value := range writes {
		if w.covers(key) {
			rows = append(rows, Row{Key: []byte(key), Value: bytes.Clone(value)})
			w.size += len(key) + len(value) + rowOverhead
		}
	}
	switch {
	case rows == nil:
	case w.missed || w.size > WatchBytes:
		w.invalidate()
	default:
		slices.SortFunc(rows, func(a, b Row) int { return bytes.Compare(a.Key, b.Key) })
		w.events = append(w.events, Event{Revision: revision, Rows: rows})
		w.wake()
	}
}

// Feed hands commits to watchers. Implementations of Store build Watch on it. The zero value is ready for use.
type Feed struct {
	// Staleness, if set, implements Watcher.Staleness.
	Staleness func() time.Duration

	mu       sync.Mutex
	watchers map[*Watcher]func() bool // The function detaches a watcher from its context.
	ended    error
}

// Watch implements Store.Watch.
func (f *Feed) Watch(ctx context.Context, prefixes ...[]byte) (*Watcher, error) {
	w := &Watcher{feed: f, ready: make(chan struct{}, 1)}
	for _, prefix := range prefixes {
		w.prefixes = append(w.prefixes, string(prefix))
	}
	if len(prefixes) == 0 {
		w.prefixes = []string{""}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil {
		return nil, f.ended
	}
	if f.watchers == nil {
		f.watchers = map[*Watcher]func() bool{}
	}
	f.watchers[w] = context.AfterFunc(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.remove(w, ctx.Err())
	})
	return w, nil
}

func (f *Feed) remove(w *Watcher, reason error) {
	delete(f.watchers, w)
	w.clear()
	w.ended = reason
	w.wake()
}

// Publish queues a commit, in which a nil value marks a deleted key. Call it in the order of the commits, each time
// after transactions can see the commit: a watcher that begins too late for the event then reads its rows.
func (f *Feed) Publish(revision uint64, writes map[string][]byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for w := range f.watchers {
		w.add(revision, writes)
	}
}

// Invalidate tells all watchers to read their rows again.
func (f *Feed) Invalidate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for w := range f.watchers {
		w.invalidate()
	}
}

// End ends all watches with the given error, and refuses new ones with it.
func (f *Feed) End(reason error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = reason
	for w, detach := range f.watchers {
		detach()
		f.remove(w, reason)
	}
}
