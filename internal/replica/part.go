package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// part is the state of one partition in memory. All of it can be read again from the
// store and the log.
type part struct {
	id                dsv.Partition
	conf              atomic.Pointer[meta.Config]
	stores            atomic.Pointer[map[dsv.NodeID]meta.Store]
	before            atomic.Pointer[dsv.StoreID] // see OwnStores
	barNonce          atomic.Uint64               // of the barrier under way; 0 once its TICK is read
	replaced          atomic.Bool                 // another store took the place of this one
	ownersConfirmedAt atomic.Int64                // all changes of owners up to this place are known
	marked            atomic.Bool                 // a checkpoint is being made here
	complete          atomic.Bool                 // applied up to the end that the log had at the start
	diverged          atomic.Pointer[string]
	joinAt            atomic.Int64      // offset of the last JOIN of this process, 0 if it is not in the log
	walk              atomic.Bool       // this node has got a rank here, and not looked yet which shards it lacks
	synced            atomic.Bool       // SyncClock has applied what was in the log at the start
	touched           [256]atomic.Int64 // see Touched

	barMu   sync.Mutex
	barBusy bool     // a barrier is under way
	barNext *barrier // is sent when that has ended

	index    *stagedIndex
	lastTick time.Time              // when settleLoop appended a TICK
	moved    int64                  // see CheckpointRow
	movedAt  time.Time              // when trimLoop saw that first
	epoch    atomic.Pointer[string] // row 'e', once this process has written it

	mu       sync.Mutex
	head     meta.Head
	at       time.Time // when head was applied (monotonic)
	first    int64     // offset of the head at the start
	waiting  []posWaiter
	others   comparison
	recent   [digestEvery]digestAt // of the newest offsets, each at its remainder
	digestAt int64                 // newest applied offset divisible by digestEvery
	digests  map[int64][32]byte    // state digests by offset, the newest keepDigests
}

type digestAt struct {
	offset int64
	digest [32]byte
}

type posWaiter struct {
	offset int64
	c      chan struct{}
}

// setHead stores the newest applied head and wakes those who wait for it.
func (p *part) setHead(h meta.Head) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at.IsZero() {
		p.first = h.Offset
	}
	p.head, p.at = h, time.Now()
	p.recent[uint64(h.Offset)%digestEvery] = digestAt{h.Offset, h.Digest}
	p.waiting = slices.DeleteFunc(p.waiting, func(w posWaiter) bool {
		if w.offset > h.Offset {
			return false
		}
		close(w.c)
		return true
	})
}

func (p *part) setDigest(offset int64, d [32]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recent[offset%digestEvery] = digestAt{offset, d}
	if offset%digestEvery != 0 {
		return
	}
	p.digestAt = offset
	if p.digests == nil {
		p.digests = map[int64][32]byte{}
	}
	p.digests[offset] = d
	delete(p.digests, offset-keepDigests*digestEvery)
}

// headNow returns the newest applied head.
func (p *part) headNow() meta.Head {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.head
}

// estimate returns what E would be after a record that is appended now: E at the newest
// applied record plus the time since then, but at most meta.MaxStep. So two nodes that
// have applied the same records differ by no more than that.
func (p *part) estimate() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head.Offset < 0 {
		return 0
	}
	return p.head.E + min(time.Since(p.at).Microseconds(), meta.MaxStep)
}

// idle returns how long ago the newest record was applied here.
func (p *part) idle() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.at)
}

// until returns a channel that is closed when offset is applied, nil if it is already.
func (p *part) until(offset int64) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head.Offset >= offset {
		return nil
	}
	c := make(chan struct{})
	p.waiting = append(p.waiting, posWaiter{offset, c})
	return c
}

// forget removes a channel of until that nobody waits for any more.
func (p *part) forget(c <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = slices.DeleteFunc(p.waiting, func(w posWaiter) bool { return w.c == c })
}
