package sealed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store/driver"
)

const (
	// maxPinAge is the longest time for which new readers join a pin. An open snapshot keeps a database from cleaning up.
	maxPinAge = 500 * time.Millisecond
	// maxPins bounds the open pins. Each takes a connection, so slow readers beside a stream of commits could
	// otherwise use up those of the server. It leaves room for requests while 32 partitions each have a checkpoint.
	maxPins = 64
)

var (
	errSnapshotLost = errors.New("it has lost the snapshot of this transaction")
	errTooManyPins  = fmt.Errorf("slow readers hold all %d snapshots that a node may keep open", maxPins)
)

// pin is a snapshot that the readers of one revision share. They read from it only after the database has moved on.
type pin struct {
	revision uint64
	refs     atomic.Int64
	slots    <-chan struct{} // the pin takes one of these slots until it is closed

	mu       sync.Mutex
	snapshot driver.Snapshot // nil once it is closed
}

// retain adds a reference, and reports false if the last one was already released.
func (p *pin) retain() bool {
	for n := p.refs.Load(); n > 0; n = p.refs.Load() {
		if p.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// release removes a reference. Releasing the last one closes the snapshot.
func (p *pin) release() {
	if p.refs.Add(-1) == 0 && p.snapshot != nil {
		p.close()
	}
}

func (p *pin) close() {
	p.snapshot.Close()
	p.snapshot = nil
	<-p.slots
}

// run runs a request on the snapshot. After an error the snapshot is lost for all who share the pin.
func (p *pin) run(ctx context.Context, r request) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.snapshot == nil {
		return errSnapshotLost
	}
	if err := r.run(ctx, p.snapshot); err != nil {
		p.close()
		return errors.Join(errSnapshotLost, err)
	}
	return nil
}

// newestPin is the pin that new readers join.
type newestPin struct {
	mu       sync.Mutex
	pin      *pin   // may be nil
	held     bool   // whether the pin stays open without readers
	revision uint64 // the highest that was ever pinned
}

// join retains and returns the pin, if there is one of at least the given revision.
func (n *newestPin) join(revision uint64) *pin {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pin == nil || n.pin.revision < revision || !n.pin.retain() {
		return nil
	}
	return n.pin
}

// set replaces the pin, unless that would take readers back in time. A nil p leaves none. If hold is set, the pin stays
// open without readers.
func (n *newestPin) set(p *pin, hold bool) {
	n.mu.Lock()
	old, wasHeld := n.pin, n.held
	if p != nil {
		if p.revision < n.revision {
			n.mu.Unlock()
			return
		}
		n.revision = p.revision
	}
	n.pin = p
	n.held = hold && p.retain()
	n.mu.Unlock()
	if wasHeld {
		old.release()
	}
}

// dropBefore gives up a pin that no new reader can join, so that it closes with its last reader.
func (n *newestPin) dropBefore(revision uint64) {
	n.mu.Lock()
	outdated := n.revision < revision
	n.mu.Unlock()
	if outdated {
		n.set(nil, false)
	}
}

// openPin makes one attempt to pin the newest revision for some readers, each of whom must release it.
func (s *Store) openPin(readers []struct{}) (*pin, error) {
	if err := s.acquirePinSlot(); err != nil {
		return nil, err
	}
	snapshot, found, err := s.snapshot()
	if err != nil {
		<-s.pinSlots
		return nil, err
	}
	p := &pin{revision: found.Commit, slots: s.pinSlots, snapshot: snapshot}
	p.refs.Store(int64(len(readers)))
	// Only a server's snapshot is expensive enough to keep open. SQLite could never truncate its log if one was always open.
	s.pinned.set(p, s.Server() != "")
	if s.Err() != nil {
		s.pinned.set(nil, false) // expirePins may have returned already.
	}
	return p, nil
}

// acquirePinSlot waits only a moment, because the readers may be able to join another pin at their next attempt.
func (s *Store) acquirePinSlot() error {
	if len(s.pinSlots) == maxPins {
		s.pinned.dropBefore(s.head.Load().Commit)
	}
	ctx, cancel := context.WithTimeout(context.Background(), retryInterval)
	defer cancel()
	if s.acquire(ctx, s.pinSlots) != nil {
		return cmp.Or(s.Err(), errTooManyPins)
	}
	return nil
}

// expirePins enforces maxPinAge until the store ends.
func (s *Store) expirePins() {
	for sleep.For(s.ctx, maxPinAge) {
		s.pinned.set(nil, false)
	}
	s.pinned.set(nil, false)
}
