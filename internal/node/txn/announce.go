package txn

import (
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/shard"
)

// Announce tells the runner that a request with one value will probably be run after one read. The next group then
// waits for the request, so that the read does not make it miss that group. The caller must call Withdraw, even though
// Run may do so earlier.
//
// If the request needs the log whatever the read finds, the log is probed during the read.
func (r *Runner) Announce(req *Request) {
	if req.NeedsLog() {
		r.prober.startEarly(r.partitions.PartitionOf(req.NS))
	}
	if q := r.queueOf(req); q != nil && q.announce() {
		req.withdraw = sync.OnceFunc(q.withdraw)
	}
}

// Expect is Announce for a request that is about to be run without a read. The next group waits for it even if its
// linger time is over.
func (r *Runner) Expect(req *Request) {
	req.Withdraw()
	if q := r.queueOf(req); q != nil {
		q.expect()
		req.withdraw = sync.OnceFunc(q.withdraw)
	}
}

// queueOf returns the queue that a request with one value will join, or nil if there is none.
func (r *Runner) queueOf(req *Request) *queue {
	holders, err := r.partitions.Holders(req.NS)
	bytes := shard.EncodedSize(shard.PaddedSize(req.Ops[0].Value.Len()), r.member.Quorum.K)
	if err != nil || bytes > maxLargeBytes { // Run reports the error.
		return nil
	}
	return r.queues.queueFor(holders, bytes)
}

// Withdraw ends the effect of Announce, if there is one.
func (req *Request) Withdraw() {
	if req.withdraw != nil {
		req.withdraw()
	}
}

// announce counts an announced write, and reports whether the next group will wait for it. Once the linger time is
// over, the group accepts announcements only up to its expected size. Otherwise a stream of updates that change nothing
// could keep it waiting.
func (q *queue) announce() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	inTime := len(q.started) > 0 || time.Now().Before(q.lingerUntil)
	if !inTime && q.writes+q.announced >= q.expectedSize {
		return false
	}
	q.announced++
	if q.next != nil {
		q.schedule()
	}
	return true
}

func (q *queue) expect() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.announced++
	q.announcedUntil = time.Now().Add(maxLinger)
	if q.next != nil {
		q.schedule()
	}
}

func (q *queue) withdraw() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.announced--
	if q.next != nil {
		q.schedule()
	}
}
