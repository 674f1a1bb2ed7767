package sealed

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store"
)

// idleTimeout is how long a writable transaction may go unused. Its total time is not bounded, since the largest log
// record must be applied on a distant database too.
const idleTimeout = 30 * time.Second

// Begin implements store.Store.
func (s *Store) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	t, err := s.begin(ctx, mode)
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (s *Store) begin(ctx context.Context, mode store.Mode) (*txn, error) {
	t := &txn{s: s, mode: mode, rowSize: firstRowSize}
	t.mu.Lock()
	defer t.mu.Unlock()
	admit := s.admitWriter
	if mode == store.ReadOnly {
		admit = s.admitReader
	}
	if err := admit(ctx, t); err != nil {
		return nil, err
	}
	t.detach = context.AfterFunc(s.ctx, func() { _ = t.abort(s.Err()) })
	return t, nil
}

// acquire waits for a slot in a semaphore. A free slot is taken even if ctx is done.
func (s *Store) acquire(ctx context.Context, slots chan<- struct{}) error {
	select {
	case slots <- struct{}{}:
		return s.Err()
	default:
	}
	select {
	case slots <- struct{}{}:
		return s.Err()
	case <-s.ctx.Done():
		return s.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// admitReader pins the revision of t. If that is pinned already, the check of the head is left to the first read.
func (s *Store) admitReader(_ context.Context, t *txn) error {
	if err := cmp.Or(s.Err(), s.Unreachable()); err != nil {
		return err
	}
	err := s.retry(unreachableAfter, func() (err error) {
		t.pin = s.pinned.join(s.head.Load().Commit)
		if t.pin == nil {
			t.pin, err = s.pins.do(struct{}{})
			t.checked = err == nil
		}
		return err
	})
	if err != nil {
		return err
	}
	t.revision = t.pin.revision
	return nil
}

// admitWriter waits until the database is reachable and no other writable transaction is open.
func (s *Store) admitWriter(ctx context.Context, t *txn) error {
	for unreachable := s.Unreachable(); unreachable != nil; unreachable = s.Unreachable() {
		waits := s.Err() == nil && s.retryCtx.Err() == nil && sleep.For(ctx, retryInterval)
		if !waits {
			return cmp.Or(s.Err(), unreachable)
		}
	}
	if err := s.acquire(ctx, s.writer); err != nil {
		return err
	}
	t.release = func() { <-s.writer }
	t.queued, t.revision = s.queue.state()
	t.writes = map[string][]byte{}
	t.existed = map[string]bool{}
	t.timer = time.AfterFunc(idleTimeout, func() { _ = t.abort(store.ErrExpired) })
	return nil
}
