package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// digestInterval is the distance between the offsets at which a node keeps a digest, to compare itself with nodes
	// that are far behind or ahead. For nodes that are close, it also keeps the digests of the newest digestInterval
	// offsets.
	digestInterval = 256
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
type partitionState struct {
	id       dsv.Partition
	conf     atomic.Pointer[meta.Config]               // nil before the first CONFIG
	stores   atomic.Pointer[map[dsv.NodeID]meta.Store] // the active store of each node; nil in the control topic
	stop     atomic.Pointer[state.Stop]                // nil while the partition runs
	caughtUp atomic.Bool                               // it is applied up to the end that the log had at the start
	newRank  atomic.Bool                               // this node got a rank, and does not know yet which shards it lacks

	peersOffset  atomic.Int64              // the highest offset that k other holders have applied
	confirmedE   atomic.Int64              // the clock E of a state that all but k-1 holders have had too
	kafkaReaders atomic.Int64              // how many voters said in the last poll that they read the partition from Kafka
	lossReported atomic.Bool               // a holder said in the last poll that Kafka has lost records
	cutOffSince  atomic.Pointer[time.Time] // since when records come neither from Kafka nor from the peers

	mu           sync.Mutex
	head         meta.Head
	appliedAt    time.Time     // when head was applied, by the monotonic clock
	startOffset  int64         // the offset of the head at the start; constant afterwards
	headChanged  chan struct{} // is closed with the next head; nil while nobody waits
	comparison   comparison
	recent       [digestInterval]offsetDigest // the digests of the newest offsets, indexed modulo digestInterval
	digestOffset int64                        // the newest applied offset that is divisible by digestInterval
	digests      map[int64][32]byte           // the digests of the newest keepDigests such offsets
}

type offsetDigest struct {
	offset int64
	digest [32]byte
}

func (p *partitionState) stopped() bool { return p.stop.Load() != nil }

func (p *partitionState) currentStop() state.Stop {
	if s := p.stop.Load(); s != nil {
		return *s
	}
	return state.Stop{}
}

// setHead stores the head after a record, remembers its digest, and wakes those who wait.
func (p *partitionState) setHead(h meta.Head) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.appliedAt.IsZero() {
		p.startOffset = h.Offset
		p.digests = map[int64][32]byte{}
		p.peersOffset.Store(-1)
	}
	p.head = h
	p.appliedAt = time.Now()
	p.recent[uint64(h.Offset)%digestInterval] = offsetDigest{h.Offset, h.Digest}
	if h.Offset%digestInterval == 0 {
		p.digestOffset = h.Offset
		p.digests[h.Offset] = h.Digest
		delete(p.digests, h.Offset-keepDigests*digestInterval)
	}
	if p.headChanged != nil {
		close(p.headChanged)
		p.headChanged = nil
	}
}

// currentHead returns the newest applied head.
func (p *partitionState) currentHead() meta.Head {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.head
}

// nextHead returns a channel that is closed with the next head, or nil if offset is applied already.
func (p *partitionState) nextHead(offset int64) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head.Offset >= offset {
		return nil
	}
	if p.headChanged == nil {
		p.headChanged = make(chan struct{})
	}
	return p.headChanged
}
