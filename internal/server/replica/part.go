package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/state"
)

const (
	// digestInterval is the distance between the offsets at which a node keeps a digest, to compare itself with nodes
	// that are far behind or ahead. For nodes that are close, it also keeps the digests of the newest digestInterval
	// offsets.
	digestEvery = 256
	// keepDigests is how many of the periodic digests are kept, so that a node that is behind can be compared.
	keepDigests = 16
)

var (
	stopLostElsewhere = state.Stop{Reason: state.LostElsewhere, Detail: "other nodes have applied records that the log has lost"}
	stopOutvoted      = state.Stop{Reason: state.Outvoted, Detail: "other nodes have another state at the same offset"}
	stopTrimmed       = state.Stop{Reason: state.Trimmed, Detail: "the log begins after this node's last record; " +
		"if the log has a checkpoint, this node takes it by itself"}
)

// partitionState is the state of one partition in memory. All of it can be read again from the store, the log and the
// peers.
type part struct {
	id       dsv.Partition
	conf     atomic.Pointer[meta.Config]               // nil before the first CONFIG
	stores   atomic.Pointer[map[dsv.NodeID]meta.Store] // the current store of each node; nil in the control topic
	stop     atomic.Pointer[state.Stop]                // nil while the partition runs
	complete atomic.Bool                               // it is applied up to the end that the log had at the start
	newRank  atomic.Bool                               // this node got a rank, and does not know yet which shards it lacks

	ahead        atomic.Int64              // the highest offset that k other holders have applied
	confirmedE   atomic.Int64              // the clock E of a state that all but k-1 holders have had too
	readers      atomic.Int64              // how many voters said in the last poll that they read the partition from Kafka
	lossReported atomic.Bool               // a holder said in the last poll that Kafka has lost records
	cutSince     atomic.Pointer[time.Time] // see puller.watchCut

	mu        sync.Mutex
	head      meta.Head
	appliedAt time.Time     // when head was applied, by the monotonic clock
	first     int64         // the offset of the head at the start; constant afterwards
	next      chan struct{} // is closed with the next head; nil while nobody waits
	others    comparison
	recent    [digestEvery]digestAt // the digests of the newest offsets, indexed modulo digestInterval
	digestAt  int64                 // the newest applied offset that is divisible by digestEvery
	digests   map[int64][32]byte    // the digests of the newest keepDigests such offsets
}

type digestAt struct {
	offset int64
	digest [32]byte
}

func (p *part) stopped() bool { return p.stop.Load() != nil }

func (p *part) stopNow() state.Stop {
	if s := p.stop.Load(); s != nil {
		return *s
	}
	return state.Stop{}
}

// setHead stores the head after a record, remembers its digest, and wakes those who wait.
func (p *part) setHead(h meta.Head) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.appliedAt.IsZero() {
		p.first = h.Offset
		p.digests = map[int64][32]byte{}
		p.ahead.Store(-1)
	}
	p.head = h
	p.appliedAt = time.Now()
	p.recent[uint64(h.Offset)%digestEvery] = digestAt{h.Offset, h.Digest}
	if h.Offset%digestEvery == 0 {
		p.digestAt = h.Offset
		p.digests[h.Offset] = h.Digest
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

// nextHead returns a channel that is closed with the next head, or nil if offset is applied already.
func (p *part) nextHead(offset int64) <-chan struct{} {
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
