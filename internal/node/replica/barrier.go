package replica

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/tracing"
	"github.com/dsvault/dsv/internal/protocol/health"
)

const (
	// barrierTimeout is how long a barrier waits for its record to be applied. Kafka may have lost the record, and the
	// next barrier must get its turn.
	barrierTimeout = 30 * time.Second
	// logCheckInterval is how often Barrier checks whether the log still answers.
	logCheckInterval = 50 * time.Millisecond
)

// barrierQueue has the barriers of one partition. One is under way at a time, and at most one more waits.
type barrierQueue struct {
	nonce    atomic.Uint64 // of the BARRIER under way; 0 once that is applied
	caughtUp atomic.Bool   // CatchUpForWrite has applied what was in the log at the start

	mu     sync.Mutex
	newest *barrier
}

// barrier is one BARRIER record, for which several calls of Barrier may wait.
type barrier struct {
	sent atomic.Bool   // later calls need another BARRIER
	done chan struct{} // is closed when pos and err are set
	pos  dsv.Position
	err  error
}

// Barrier appends a BARRIER record and waits until it is applied here. Then all records that were in the log when
// Barrier was called are applied. Calls that come while a BARRIER is under way share the next one.
//
// Barrier returns ErrLogUnresponsive if the log accepts no BARRIER. While this node applies no records, it returns the
// cause of that and appends nothing.
func (a *Appender) Barrier(ctx context.Context, p dsv.Partition) (_ dsv.Position, err error) {
	span := tracing.FromContext(ctx).Child("log barrier")
	defer func() { span.End(err) }()
	if err := cmp.Or(a.health.CanRead(p), a.health.Refusal(health.StopsApplying)); err != nil {
		return dsv.Position{}, err
	}
	b := a.nextBarrier(p)
	for {
		select {
		case <-b.done:
			return b.pos, b.err
		case <-ctx.Done():
			return dsv.Position{}, ErrLogUnresponsive
		case <-a.life.Stopped():
			return dsv.Position{}, ErrStopped
		case <-time.After(logCheckInterval):
			if err := a.health.Refusal(health.StopsApplying); err != nil {
				return dsv.Position{}, err
			}
			if a.env.log.Unresponsive(p) || a.env.log.Blocked(p) {
				return dsv.Position{}, ErrLogUnresponsive
			}
		}
	}
}

// nextBarrier returns a barrier whose BARRIER is not appended yet. It is appended once the barrier before has ended.
func (a *Appender) nextBarrier(p dsv.Partition) *barrier {
	q := a.barriers[p]
	q.mu.Lock()
	defer q.mu.Unlock()
	before := q.newest
	if before != nil && !before.sent.Load() {
		return before
	}
	b := &barrier{done: make(chan struct{})}
	q.newest = b
	// If the replica is closed, this does not run, and Barrier does not wait for it.
	a.life.tasks.Go(func() {
		if before != nil {
			<-before.done
		}
		b.sent.Store(true)
		b.pos, b.err = a.sendBarrier(p)
		close(b.done)
	})
	return b
}

func (a *Appender) sendBarrier(p dsv.Partition) (dsv.Position, error) {
	// The barrier before may have found a loss, and more BARRIERs would hide that loss from other nodes.
	if err := a.health.CanRead(p); err != nil {
		return dsv.Position{}, err
	}
	before := a.partitions.Applied(p)
	rec := meta.BarrierRecord()
	rec.GetBarrier().Nonce = rand.Uint64() | 1
	a.barriers[p].nonce.Store(rec.GetBarrier().Nonce)
	offset, _, err := a.send(a.life.tasks.Ctx, p, rec)
	switch {
	case a.life.tasks.Ctx.Err() != nil:
		return dsv.Position{}, ErrStopped
	case err != nil:
		return dsv.Position{}, LogError(err)
	case offset <= before: // The topic was created again a moment ago.
		return dsv.Position{}, ErrLogUnresponsive
	}

	pos := dsv.Position{Partition: p, Offset: offset}
	ctx, cancel := context.WithTimeout(context.Background(), barrierTimeout)
	defer cancel()
	if err := a.partitions.WaitApplied(ctx, pos); err != nil {
		return pos, LogError(err)
	}
	if a.barriers[p].nonce.Load() == 0 || a.partitions.LogClosed(p) {
		return pos, nil
	}
	a.env.logger.Error("Kafka has given an offset to a record of this node, and has another record there", "partition", p)
	return dsv.Position{}, ErrLogUnresponsive
}

// barrierApplied notes that a BARRIER was read, which may be that of the barrier under way.
func (a *Appender) barrierApplied(p dsv.Partition, nonce uint64) {
	a.barriers[p].nonce.CompareAndSwap(nonce, 0)
}

// CatchUpForWrite runs a barrier once after the start, and whenever k other holders are ahead. A gateway calls it
// before it writes: holders refuse a start time from an old clock, and a write into a log that has lost records is
// lost.
func (a *Appender) CatchUpForWrite(ctx context.Context, p dsv.Partition) error {
	if a.CaughtUpForWrite(p) {
		return nil
	}
	_, err := a.Barrier(ctx, p)
	if err == nil {
		a.barriers[p].caughtUp.Store(true)
	}
	return err
}

// CaughtUpForWrite reports whether CatchUpForWrite would return without a barrier.
func (a *Appender) CaughtUpForWrite(p dsv.Partition) bool {
	return a.barriers[p].caughtUp.Load() && a.partitions.Applied(p) >= a.partitions.get(p).peersOffset.Load()
}
