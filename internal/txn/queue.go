package txn

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
)

const (
	// aloneBelow is how many writes must be under way before the next one waits for them.
	aloneBelow = 2
	// maxQueueWait is the longest that a write waits for earlier ones.
	maxQueueWait = 50 * time.Millisecond

	// A write is small, large, or never grouped, by the bytes of the shards that each holder gets.
	maxSmallBytes = 8 << 10
	maxLargeBytes = 128 << 10
	// maxGroupBytes bounds the shards of a group for each holder, which must fit one transaction of its store.
	maxGroupBytes = 1 << 20
)

// queues decide which writes form a group. A write starts at once while hardly any other is under way. Otherwise it
// waits until those have ended, and starts together with all that came meanwhile. So groups grow with the load.
type queues struct {
	mu    sync.Mutex
	byKey map[queueKey]*queue
}

// queueKey is what the writes of a group have in common.
type queueKey struct {
	holders string // sorted
	large   bool   // so that a small write never waits for a large one
}

// queue exists while any of its writes is under way or waits. queues.mu guards it.
type queue struct {
	writes  int                   // that have entered and not left
	started map[*attempt]struct{} // those that next waits for
	next    *group                // nil if no write waits
	timer   *time.Timer           // starts next after maxQueueWait
	ops     int                   // of next
	bytes   int                   // of next, for each holder
}

// groupable reports whether an attempt may join a group. While holders change, each write goes alone.
func (a *attempt) groupable(conf *meta.Config) bool {
	changing := slices.ContainsFunc(a.heirs, func(heir dsv.NodeID) bool { return heir != "" })
	small := a.shardBytes() <= maxLargeBytes && len(a.shards) <= meta.GroupOps(conf.Q.N)/4
	return conf.Level >= meta.GroupLevel && !changing && small && a.prepare.Groupable()
}

// shardBytes returns how much each holder gets.
func (a *attempt) shardBytes() (n int) {
	for _, shards := range a.shards {
		if shards != nil {
			n += len(shards[0])
		}
	}
	return n
}

// enter returns the group that a groupable attempt has joined, or nil if it starts alone. The caller must call leave
// when the attempt has ended.
func (qs *queues) enter(a *attempt) (_ *group, leave func()) {
	names := lists.Map(a.holders, func(h dsv.NodeID) string { return string(h) })
	slices.Sort(names)
	ops, bytes := len(a.shards), a.shardBytes()
	key := queueKey{holders: strings.Join(names, " "), large: bytes > maxSmallBytes}

	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byKey[key]
	if q == nil {
		q = &queue{started: map[*attempt]struct{}{}}
		qs.byKey[key] = q
	}
	q.writes++
	leave = func() { qs.leave(key, a) }
	if q.next == nil && len(q.started) < aloneBelow {
		q.started[a] = struct{}{}
		return nil, leave
	}
	if q.ops+ops > meta.GroupOps(len(a.holders)) || q.bytes+bytes > maxGroupBytes {
		q.startNext()
	}
	if q.next == nil {
		next := newGroup(a.r)
		q.next = next
		q.timer = time.AfterFunc(maxQueueWait, func() { qs.startOverdue(q, next) })
	}
	q.next.add(a)
	q.ops += ops
	q.bytes += bytes
	return q.next, leave
}

func (qs *queues) leave(key queueKey, a *attempt) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byKey[key]
	delete(q.started, a)
	if q.next != nil && len(q.started) == 0 {
		q.startNext()
	}
	q.writes--
	if q.writes == 0 {
		delete(qs.byKey, key)
	}
}

func (qs *queues) startOverdue(q *queue, g *group) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q.next == g {
		q.startNext()
	}
}

// startNext starts the writes that wait. Later ones wait only for these, so a write that is stuck delays one group.
func (q *queue) startNext() {
	q.timer.Stop()
	clear(q.started)
	for _, a := range q.next.start() {
		q.started[a] = struct{}{}
	}
	q.next = nil
	q.ops = 0
	q.bytes = 0
}
