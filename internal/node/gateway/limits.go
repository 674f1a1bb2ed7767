package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// maxTransit is how many bytes one caller may have in transit to each holder, and as many from it.
	// It is half of what the queue of a connection takes.
	maxTransit = 8 << 20
	// maxCPUCooldown bounds the wait between two CPU-heavy tasks of one caller.
	maxCPUCooldown = 2 * time.Second
)

// errBusy ends a request that has waited too long behind other requests of the same token.
var errBusy = &dsv.Error{
	Kind:       dsv.KindTooMany,
	Code:       dsv.CodeTooMany,
	Detail:     "this token has too many requests in progress on this node: send the same request again",
	RetryAfter: time.Second,
}

// acquireTransit waits until the caller may have so many more bytes in transit in one direction. It waits for
// half of the request's time at most, since a request that begins later would time out with its work half done.
func acquireTransit(ctx context.Context, direction *limit.Queue, s *Session, bytes int64) (release func(), _ error) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	release, err := direction.Acquire(ctx, s.Caller.Account, bytes, maxTransit)
	if err != nil {
		return nil, errBusy
	}
	return release, nil
}

// AcquireCPU waits until the caller may do CPU-heavy work. Call release when the work is done. The token's next task
// starts only after a cooldown as long as this task took, in whole milliseconds and 2 s at most. So a token gets about
// half a processor, and never more than one.
func (sec *Secrets) AcquireCPU(ctx context.Context, s *Session) (release func(), _ error) {
	return sec.acquireCPUQueue(ctx, s.Caller.Account)
}

// acquireCPUQueue is AcquireCPU for a named queue. After an error, release does nothing.
func (sec *Secrets) acquireCPUQueue(ctx context.Context, queue string) (release func(), _ error) {
	unlock, err := sec.cpu.Lock(ctx, queue)
	if err != nil {
		return func() {}, errBusy
	}
	began := time.Now()
	return func() {
		cooldown := min(time.Since(began).Truncate(time.Millisecond), maxCPUCooldown)
		time.AfterFunc(cooldown, unlock)
	}, nil
}

// throttledView calls f with a snapshot of the store. The first freeScans scans run at once. Later scans count as
// CPU-heavy work in the named queue, and fail with request.ErrTimeout once ctx has ended.
func (sec *Secrets) throttledView(ctx context.Context, queue string, freeScans int, f func(store.Txn) error) error {
	release := func() {}
	defer func() { release() }()
	return sec.db.View(func(tx store.Txn) error {
		return f(throttledTxn{tx, func() (err error) {
			freeScans--
			switch {
			case freeScans < 0 && ctx.Err() != nil:
				err = request.ErrTimeout
			case freeScans == -1:
				release, err = sec.acquireCPUQueue(ctx, queue)
			}
			return err
		}})
	})
}

// throttledTxn is a store transaction that calls beforeScan before each scan, which can delay or refuse it.
type throttledTxn struct {
	store.Txn
	beforeScan func() error
}

func (t throttledTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	if err := t.beforeScan(); err != nil {
		return nil, false, err
	}
	return t.Txn.Scan(prefix, page)
}
