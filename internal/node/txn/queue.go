package txn

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
)

const (
	// A write waits for earlier ones twice as long as those usually take, within these bounds.
	minQueueWait = 20 * time.Millisecond
	maxQueueWait = time.Second
	// maxUnfinishedLatency caps how far writes can raise queue.avgLatency while none of them has ended, since they may
	// be stuck.
	maxUnfinishedLatency = 250 * time.Millisecond
	// maxLinger is the longest that a group waits for the callers of the group before it.
	maxLinger = 20 * time.Millisecond
	// maxAnnouncedWait is the longest that a group waits for announced writes.
	maxAnnouncedWait = 100 * time.Millisecond

	// The bytes of shards that each holder gets make a write small, large, or too large for a group.
	maxSmallBytes = 8 << 10
	maxLargeBytes = 128 << 10
	// maxGroupBytes bounds the shards of a group for each holder, which must fit one transaction of its store.
	maxGroupBytes = 1 << 20
)

// queues decide which writes form a group. A write starts at once if no other is under way. Otherwise it waits until
// those have ended, and starts together with all that came meanwhile. So groups grow with the load.
//
// A caller that writes again as soon as it has its answer would just miss the next group, and so wait for two groups.
// Therefore the next group lingers until it has as many writes as were under way at once, but for at most a quarter of
// a write's average latency. For announced writes it waits up to the whole average latency.
type queues struct {
	mu    sync.Mutex
	byKey map[queueKey]*queue
}

// queueKey is what the writes of a group have in common.
type queueKey struct {
	holders string // sorted
	large   bool   // so that a small write never waits for a large one
}

// queue has the writes of one queueKey.
type queue struct {
	mu           sync.Mutex
	started      map[*attempt]struct{} // the writes that were started last, until they end
	startedCount int                   // how many they were
	startedAt    time.Time             // when they were started
	avgLatency   time.Duration         // a moving average of the time until the first of them ends

	expectedSize int // the size at which the next group stops lingering
	lingerUntil  time.Time

	// announced counts the writes that are still comparing their values, and that the next group waits for.
	announced      int
	announcedUntil time.Time

	next  *group      // nil if no write waits
	timer *time.Timer // starts next
	// These are the totals of the next group. The bytes are those for each holder.
	writes, ops, bytes int
}

// groupable reports whether an attempt may share its group with others. While holders change, each write goes alone.
func (a *attempt) groupable(conf *meta.Config) bool {
	changing := slices.ContainsFunc(a.learners, func(learner dsv.NodeID) bool { return learner != "" })
	small := a.shardBytes() <= maxLargeBytes && len(a.shards) <= meta.GroupOps(conf.Q.N)/4
	return !changing && small && a.prepare.Groupable(conf.Level)
}

// shardBytes returns how many bytes of shards each holder gets.
func (a *attempt) shardBytes() (n int) {
	for _, shards := range a.shards {
		if shards != nil {
			n += len(shards[0])
		}
	}
	return n
}

// queueFor returns the queue for a groupable write that sends each holder shardBytes bytes.
func (qs *queues) queueFor(holders []dsv.NodeID, shardBytes int) *queue {
	names := lists.Map(holders, func(h dsv.NodeID) string { return string(h) })
	slices.Sort(names)
	key := queueKey{holders: strings.Join(names, " "), large: shardBytes > maxSmallBytes}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byKey[key] == nil {
		qs.byKey[key] = &queue{started: map[*attempt]struct{}{}}
	}
	return qs.byKey[key]
}

// join adds an attempt to the next group. The caller must call leave when the attempt has ended.
func (q *queue) join(a *attempt) {
	q.mu.Lock()
	defer q.mu.Unlock()
	ops, bytes := len(a.shards), a.shardBytes()
	if q.ops+ops > meta.GroupOps(len(a.holders)) || q.bytes+bytes > maxGroupBytes {
		q.startNext()
	}
	if q.next == nil {
		q.next = newGroup(a.r)
	}
	q.next.add(a)
	q.writes++
	q.ops += ops
	q.bytes += bytes
	q.schedule()
}

func (q *queue) leave(a *attempt) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, ok := q.started[a]; !ok {
		return
	}
	if len(q.started) == q.startedCount {
		q.avgLatency += (min(time.Since(q.startedAt), maxQueueWait) - q.avgLatency) / 4
		q.expectedSize = q.startedCount + q.writes
	}
	delete(q.started, a)
	q.lingerUntil = time.Now().Add(min(q.avgLatency/4, maxLinger))
	q.announcedUntil = time.Now().Add(min(q.avgLatency, maxAnnouncedWait))
	if q.next != nil {
		q.schedule()
	}
}

// schedule starts the next group, either now or when its timer fires.
func (q *queue) schedule() {
	linger := time.Until(q.lingerUntil)
	waitLeft := time.Until(q.startedAt.Add(min(max(2*q.avgLatency, minQueueWait), maxQueueWait)))
	switch {
	case len(q.started) > 0 && waitLeft > 0:
		q.startAfter(waitLeft)
	case len(q.started) == 0 && q.announced > 0 && time.Now().Before(q.announcedUntil):
		q.startAfter(time.Until(q.announcedUntil))
	case len(q.started) == 0 && q.writes < q.expectedSize && linger > 0:
		q.startAfter(linger)
	default:
		q.startNext()
	}
}

func (q *queue) startAfter(wait time.Duration) {
	if q.timer != nil {
		q.timer.Reset(wait)
		return
	}
	g := q.next
	q.timer = time.AfterFunc(wait, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.next == g {
			q.startNext()
		}
	})
}

// startNext starts the next group. Later writes wait only for this group, so a stuck write delays just one group.
func (q *queue) startNext() {
	if len(q.started) > 0 && len(q.started) == q.startedCount { // None has ended, so they take at least this long.
		q.avgLatency = max(q.avgLatency, min(time.Since(q.startedAt), maxUnfinishedLatency))
	}
	clear(q.started)
	for _, a := range q.next.start() {
		q.started[a] = struct{}{}
	}
	q.startedCount = len(q.started)
	q.startedAt = time.Now()
	if q.timer != nil {
		q.timer.Stop()
	}
	q.next, q.timer = nil, nil
	q.writes, q.ops, q.bytes = 0, 0, 0
}
