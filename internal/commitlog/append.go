package commitlog

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/pace"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	healthyAckAge   = 250 * time.Millisecond // the log is healthy if an ack came within this time
	healthyWait     = 100 * time.Millisecond // and no record has been waiting for longer than this
	lingerThreshold = 2                      // while fewer flushed records than this are in flight, a new one does not linger

	doubtAfter   = 500 * time.Millisecond // the log is in doubt if a record or a leader's response takes this long
	blockedAfter = 5 * time.Second        // the log is blocked if a record waits for longer than a request can last
)

// producer tracks the records in flight to the brokers, and decides how long they linger.
//
// The client library lingers every record for up to maxLinger. A flush ends all lingering at once: everything that is
// buffered goes out in one request to each broker. Append flushes while few records are in flight, and the last ack of
// the flushed records flushes the rest. So a lone record never waits. Under load, the records of one round trip share a
// request, and one batch in each partition, which costs the broker one sync of its disk.
type producer struct {
	cl           *kgo.Client
	firstOffset  int64  // as Log.FirstOffset
	requestCheck func() // called when producing a record has failed
	acks         pace.Meter

	mu      sync.Mutex
	pending list.List // of *pendingRecord, in the order of Append
	size    int       // their bytes
	flushed int       // how many of them were flushed
	lastAck time.Time

	refused         int // records that the broker has refused since lastAck
	lastRefusal     time.Time
	appended, acked uint64
	closed          bool
	callbacks       sync.WaitGroup // counts the records whose done callback has not returned
}

// pendingRecord is a record that was passed to the client library, and has neither been acknowledged nor failed.
type pendingRecord struct {
	to      dsv.Partition
	since   time.Time
	size    int
	flushed bool
	done    func(int64, error)
}

// Append encrypts body and passes it to the client library for partition p. It never blocks on a broker. The records of
// one partition reach the log in the order of Append. After a timeout or an outage, a record may arrive late, twice, or
// after a later one.
//
// done, unless it is nil, is called exactly once, from another goroutine, with the offset or an error. An error does
// not prove that the record is not in the log: only reading the log shows that. done may be called late, at the latest
// by Close, so a caller with a deadline needs its own timer. done must neither block nor call Append.
//
// Append returns these errors at once, and then never calls done: ErrUnresponsive (which includes ErrBusy),
// ErrTooLarge, ErrClosed, ErrDiverged and ErrPartition.
func (l *Log) Append(p dsv.Partition, body []byte, done func(offset int64, err error)) error {
	topic, part, ok := l.cfg.topic(p)
	switch {
	case !ok:
		return ErrPartition
	case len(body) > MaxBody:
		return ErrTooLarge
	case l.lifetime.Err() != nil:
		return ErrClosed
	case l.consumer.stopped(p):
		return ErrDiverged
	case l.Unresponsive(p), hook.FailPoint(hook.LogAppend):
		return ErrUnresponsive
	}
	hook.RecordAppended(p, body)
	return l.producer.add(p, &kgo.Record{Topic: topic, Partition: part, Value: l.seal.seal(topic, part, body)}, done)
}

// add passes an encrypted record to the client library, unless too many are pending. complete calls done with Kafka's
// response.
func (p *producer) add(to dsv.Partition, r *kgo.Record, done func(int64, error)) error {
	w := &pendingRecord{to: to, since: time.Now(), size: len(r.Value), done: done}
	p.mu.Lock()
	switch {
	case p.closed:
		p.mu.Unlock()
		return ErrClosed
	case p.pending.Len() >= maxWaiting || p.size+w.size > maxWaitingSize:
		p.mu.Unlock()
		return ErrBusy
	}
	p.size += w.size
	p.callbacks.Add(1)
	p.appended++
	at := p.pending.PushBack(w)
	// Under the lock, so that the order of Append is the order of the client.
	p.cl.TryProduce(context.Background(), r, func(r *kgo.Record, err error) {
		if err != nil {
			p.requestCheck()
		}
		p.complete(at, p.firstOffset+r.Offset, err)
	})
	p.unlockAndFlushIf(p.flushed < lingerThreshold)
	return nil
}

// unlockAndFlushIf releases p.mu. With flush, it also ends the lingering of all pending records.
func (p *producer) unlockAndFlushIf(flush bool) {
	if !flush {
		p.mu.Unlock()
		return
	}
	for at := p.pending.Back(); at != nil && !at.Value.(*pendingRecord).flushed; at = at.Prev() { // records that were flushed earlier are at the front
		at.Value.(*pendingRecord).flushed = true
		p.flushed++
	}
	p.mu.Unlock()
	_ = p.cl.Flush(sleep.Canceled) // with a context that is done, Flush starts sending but does not wait
}

// complete removes a record from the pending list, and calls its done callback.
func (p *producer) complete(at *list.Element, offset int64, err error) {
	p.mu.Lock()
	w := p.pending.Remove(at).(*pendingRecord)
	p.size -= w.size
	if w.flushed {
		p.flushed--
	}
	if err == nil {
		p.acked++
		p.acks.Done(w.since)
		p.lastAck, p.refused = time.Now(), 0
	} else if !errors.Is(err, kerr.MessageTooLarge) {
		p.lastRefusal, p.refused = time.Now(), p.refused+1
	}
	p.unlockAndFlushIf(p.flushed == 0 && p.pending.Len() > 0)
	if w.done != nil {
		w.done(offset, appendError(err))
	}
	p.callbacks.Done()
}

func appendError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kgo.ErrClientClosed):
		return ErrClosed
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	return fmt.Errorf("commitlog: append: %w", err)
}

// close refuses further records and closes the client, which fails all pending ones. It returns when all their
// callbacks have returned.
func (p *producer) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.cl.Close()
	p.callbacks.Wait()
}

// oldest is how long the oldest record has been waiting, 0 if none is.
func (p *producer) oldest() time.Duration {
	if at := p.pending.Front(); at != nil {
		return time.Since(at.Value.(*pendingRecord).since)
	}
	return 0
}

// Down reports whether writes to some partition cannot succeed now.
func (l *Log) Down() bool {
	l.producer.mu.Lock()
	refuses := l.producer.refused > 1 && time.Since(l.producer.lastRefusal) < 10*time.Second // only the next append can show whether that has changed
	l.producer.mu.Unlock()
	return refuses || slices.ContainsFunc(l.cfg.all(), func(p dsv.Partition) bool { return l.Unresponsive(p) || l.Blocked(p) })
}

// Blocked reports whether the leader of p accepts no records, though it may respond: too few brokers are in sync, or
// their disks are full. It becomes true once a record has waited for blockedAfter, and false when that record is
// acknowledged.
func (l *Log) Blocked(p dsv.Partition) bool { return l.hasWaited(p, blockedAfter) }

// Slow reports whether Kafka has lately taken about a second or more to acknowledge each record.
func (l *Log) Slow() bool { return l.producer.acks.Slow() }

// InDoubt reports whether the leader of p shows the first signs of a failure, before it counts as Unresponsive or
// Blocked. A log that is merely idle is not in doubt.
func (l *Log) InDoubt(p dsv.Partition) bool {
	return l.hasWaited(p, doubtAfter) || l.health.silentFor(p, doubtAfter)
}

// hasWaited reports whether a record for p has been waiting for at least the given time.
func (l *Log) hasWaited(p dsv.Partition, limit time.Duration) bool {
	l.producer.mu.Lock()
	defer l.producer.mu.Unlock()
	for at := l.producer.pending.Front(); at != nil; at = at.Next() {
		switch w := at.Value.(*pendingRecord); {
		case time.Since(w.since) < limit:
			return false // all later records are younger still
		case w.to == p:
			return true
		}
	}
	return false
}

// Healthy reports whether the log is known to be doing well: an append was acknowledged within the last 250 ms, and
// none has been waiting for more than 100 ms. It is false before the first acknowledgement, and after an idle period.
func (l *Log) Healthy() bool {
	p := &l.producer
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.lastAck.IsZero() && time.Since(p.lastAck) <= healthyAckAge && p.oldest() <= healthyWait
}
