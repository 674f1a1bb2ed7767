package replica

import (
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
	confirmedE        atomic.Int64                // the clock E of a state that all but k-1 owners have had too
	ahead             atomic.Int64                // the highest offset that k other owners have applied
	marked            atomic.Bool                 // a checkpoint is being made here
	complete          atomic.Bool                 // applied up to the end that the log had at the start
	diverged          atomic.Pointer[string]
	joinAt            atomic.Int64      // offset of the last JOIN of this process, 0 if it is not in the log
	walk              atomic.Bool       // this node has got a rank here, and not looked yet which shards it lacks
	synced            atomic.Bool       // SyncClock has applied what was in the log at the start
	touched           [256]atomic.Int64 // see Touched

	barMu   sync.Mutex
	barrier *barrier // the newest

	index   *stagedIndex
	moved   int64     // see CheckpointRow
	movedAt time.Time // when trimLoop saw that first
	begin   int64     // of the log, as trimLoop saw it last

	mu       sync.Mutex
	head     meta.Head
	at       time.Time     // when head was applied (monotonic)
	first    int64         // offset of the head at the start
	next     chan struct{} // closed with the next head; nil while nobody waits for that
	others   comparison
	recent   [digestEvery]digestAt // of the newest offsets, each at its remainder
	digestAt int64                 // newest applied offset divisible by digestEvery
	digests  map[int64][32]byte    // state digests by offset, the newest keepDigests
}

type digestAt struct {
	offset int64
	digest [32]byte
}

// setHead stores the head after a record, remembers its digest, and wakes those who wait.
func (p *part) setHead(h meta.Head) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at.IsZero() {
		p.first, p.digests = h.Offset, map[int64][32]byte{}
		p.ahead.Store(-1)
	}
	p.head, p.at = h, time.Now()
	p.recent[uint64(h.Offset)%digestEvery] = digestAt{h.Offset, h.Digest}
	if h.Offset%digestEvery == 0 {
		p.digestAt, p.digests[h.Offset] = h.Offset, h.Digest
		delete(p.digests, h.Offset-keepDigests*digestEvery)
	}
	if p.next != nil {
		close(p.next)
		p.next = nil
	}
}

// headNow returns the newest applied head.
func (p *part) headNow() meta.Head {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.head
}

// EstimateE returns what the clock E would be after a record that is appended now: E at the newest
// applied record plus the time since then, but at most meta.MaxStep. So two nodes that
// have applied the same records differ by no more than that.
func (r *Replica) EstimateE(id dsv.Partition) int64 {
	p := r.part(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head.Offset < 0 {
		return 0
	}
	return p.head.E + min(time.Since(p.at).Microseconds(), meta.MaxStep)
}

// Idle returns how long ago the newest record of a partition was applied here.
func (r *Replica) Idle(id dsv.Partition) time.Duration {
	p := r.part(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.at)
}

// behind returns a channel that is closed with the next head, nil if offset is applied already.
func (p *part) behind(offset int64) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head.Offset >= offset {
		return nil
	}
	if p.next == nil {
		p.next = make(chan struct{})
	}
	return p.next
}

// Stats counts what this node holds. Staged are transactions that are not decided yet,
// StagedBytes their shards. Damaged counts the shards found damaged since the start.
type Stats struct {
	Shards, Holes, Staged, Damaged int64
	StagedBytes                    int64
	Level                          uint32 // of records that may be written
	Partitions                     []PartitionStats
}

// PartitionStats is the state of one partition.
type PartitionStats struct {
	Partition dsv.Partition
	Head      meta.Head
	Begin     int64  // place of the oldest record in the log, as last heard
	Diverged  string // why the partition stopped, "" if it did not
	// Digest is the newest state digest, at offset DigestAt.
	DigestAt int64
	Digest   [32]byte
}

// Stats returns the current counters.
func (r *Replica) Stats() Stats {
	s := Stats{
		Shards: r.stats.shards.Load(), Holes: r.stats.holes.Load(), Staged: r.stats.staged.Load(),
		Damaged: r.stats.damaged.Load(), StagedBytes: r.stats.stagedBytes.Used(), Level: r.ConfigOf(0).Level,
	}
	for _, p := range r.parts {
		p.mu.Lock()
		s.Partitions = append(s.Partitions, PartitionStats{
			Partition: p.id, Head: p.head, Begin: r.cfg.Log.LastBegin(p.id), Diverged: r.Diverged(p.id), DigestAt: p.digestAt,
			Digest: p.digests[p.digestAt],
		})
		p.mu.Unlock()
	}
	return s
}
