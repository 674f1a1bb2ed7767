package replica

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/sleep"
)

const (
	// settleEvery is how often settleLoop looks at all partitions.
	settleEvery = time.Second
	// quietFor is how long a partition has no record before a TICK moves its clock. One
	// record moves it by no more than that.
	quietFor = time.Duration(meta.MaxStep) * time.Microsecond
	// barrierLife is how long a barrier waits for its TICK to be read. Kafka may have lost it, and the next one must get its turn.
	barrierLife = 30 * time.Second
)

// settleLoop removes the shards of destroyed versions that a record has left, and staged
// transactions that can commit no more. In a partition that gets
// no records it appends a TICK every quietFor while something is staged: without records the
// log clock stands still, and the transaction would never expire.
func (r *Replica) settleLoop(ctx context.Context) {
	for sleep.For(ctx, settleEvery) {
		if err := r.clearDestroyed(ctx); err != nil && ctx.Err() == nil {
			r.cfg.Logger.Warn("shards of destroyed versions could not be removed; this node tries again", "err", err)
		}
		for _, p := range r.parts {
			if p.diverged.Load() != nil || r.stuck.Load() != nil {
				continue
			}
			if err := r.sweep(ctx, p); err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("expired staged shards could not be removed; this node tries again", "partition", p.id, "err", err)
			}
			if r.needsTick(p) || r.standsBehind(p) {
				r.barrierOf(p.id) // a plain TICK could fill the place of a lost record unseen
			}
		}
	}
}

// needsTick reports whether this node should append a TICK now. It says so one time in
// three, so that not all nodes append one at once.
func (r *Replica) needsTick(p *part) bool {
	return !p.index.empty() && r.Idle(p.id) >= quietFor && !r.cfg.Log.Blocked(p.id) && rand.IntN(3) == 0
}

// standsBehind reports whether the log gives this node no records, although k others have applied more of it.
// A barrier shows whether it has lost them.
func (r *Replica) standsBehind(p *part) bool {
	return p.complete.Load() && r.Applied(p.id) < p.ahead.Load() && r.Idle(p.id) >= settleEvery && r.LeftBehind() == nil
}

// ErrLogSilent refuses a request that needs the log while the log does not answer.
var ErrLogSilent = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogUnavailable, Phase: dsv.PhaseOrdering,
	Detail: "the log does not answer; nothing took effect (`dsvctl status` says why)", RetryAfter: time.Second}

// silenceCheck is how often Barrier checks whether the log still answers.
const silenceCheck = 50 * time.Millisecond

// Barrier appends a TICK and waits until it is applied here. Then all records that were
// in the log when Barrier was called are applied. Calls that come while a TICK is under
// way share the next one. If the log takes none, it returns ErrLogSilent. While this
// node applies no records, it returns the error of Stuck and appends no TICK.
func (r *Replica) Barrier(ctx context.Context, p dsv.Partition) (dsv.Position, error) {
	if err := cmp.Or(r.Usable(p), r.Stuck()); err != nil {
		return dsv.Position{}, err
	}
	b := r.barrierOf(p)
	for {
		select {
		case <-b.done:
			return b.pos, b.err
		case <-ctx.Done():
			return dsv.Position{}, ErrLogSilent
		case <-r.life.Done():
			return dsv.Position{}, ErrStopped
		case <-time.After(silenceCheck):
			if err := r.Stuck(); err != nil {
				return dsv.Position{}, err
			}
			if r.cfg.Log.Silent(p) || r.cfg.Log.Blocked(p) {
				return dsv.Position{}, ErrLogSilent
			}
		}
	}
}

// barrier is a TICK that several calls of Barrier wait for.
type barrier struct {
	sent atomic.Bool // later calls need another TICK
	done chan struct{}
	pos  dsv.Position
	err  error
}

// barrierOf returns a barrier whose TICK is not appended yet. That happens once the barrier before it has ended.
func (r *Replica) barrierOf(p dsv.Partition) *barrier {
	pt := r.part(p)
	pt.barMu.Lock()
	defer pt.barMu.Unlock()
	before := pt.barrier
	if before != nil && !before.sent.Load() {
		return before
	}
	b := &barrier{done: make(chan struct{})}
	pt.barrier = b
	r.tasks.Go(func() { // if the replica is closed, Barrier does not wait
		if before != nil {
			<-before.done
		}
		b.sent.Store(true)
		b.pos, b.err = r.sendBarrier(p)
		close(b.done)
	})
	return b
}

func (r *Replica) sendBarrier(p dsv.Partition) (dsv.Position, error) {
	if err := r.Usable(p); err != nil { // the one before may have found a loss, and more TICKs would hide that from other nodes
		return dsv.Position{}, err
	}
	before, tick := r.Applied(p), meta.TickRecord()
	tick.GetTick().Nonce = rand.Uint64() | 1
	r.part(p).barNonce.Store(tick.GetTick().Nonce)
	offset, _, err := r.send(r.tasks.Ctx, p, tick)
	switch {
	case r.tasks.Ctx.Err() != nil:
		return dsv.Position{}, ErrStopped
	case err != nil:
		return dsv.Position{}, LogError(err)
	case offset <= before: // it is in a topic that was made anew a moment ago
		return dsv.Position{}, ErrLogSilent
	}
	pos := dsv.Position{Partition: p, Offset: offset}
	ctx, cancel := context.WithTimeout(context.Background(), barrierLife)
	defer cancel()
	if err := r.WaitApplied(ctx, pos); err != nil {
		return pos, LogError(err)
	}
	if r.part(p).barNonce.Load() == 0 || r.Ended(p) {
		return pos, nil
	}
	r.cfg.Logger.Error("Kafka has told a place for a record of this node, and has another record there", "partition", p)
	return dsv.Position{}, ErrLogSilent
}

// LogError returns the error for a record that the log did not take.
func LogError(err error) error {
	if e := dsv.AsError(err); e.Kind != dsv.KindInternal {
		return e
	}
	e := *ErrLogSilent
	switch {
	case errors.Is(err, commitlog.ErrTooLarge):
		return &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Detail: "the request is too large for the log; split it", Err: err}
	case errors.Is(err, commitlog.ErrDiverged):
		e.Code, e.Detail, e.RetryAfter = dsv.CodeLogDiverged, "this node's copy of the data no longer matches the log; use another node", 0
	}
	e.Err = err
	return &e
}

// SyncClock applies all records of a partition that are in the log: once after the start, and while k others are ahead.
// A coordinator needs that before it writes: a T0 from an old clock is refused, and a write into a log that has lost records is lost.
func (r *Replica) SyncClock(ctx context.Context, p dsv.Partition) error {
	pt := r.part(p)
	if pt.synced.Load() && r.Applied(p) >= pt.ahead.Load() {
		return nil
	}
	_, err := r.Barrier(ctx, p)
	pt.synced.CompareAndSwap(false, err == nil)
	return err
}

// ClockAhead returns how far the log clock t is ahead of this node's, 0 for less than 10 s.
func ClockAhead(t int64) time.Duration {
	d := time.Until(time.UnixMicro(t))
	if d < 10*time.Second {
		return 0
	}
	return d
}
