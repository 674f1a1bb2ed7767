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
	t.detach = context.AfterFunc(s.life, func() { _ = t.drop(s.Err()) })
	return t, nil
}

// acquire waits for a slot in a semaphore. A free slot is taken even if ctx is done.
func (s *Store) acquire(ctx context.Context, places chan<- struct{}) error {
	select {
	case places <- struct{}{}:
		return s.Err()
	default:
	}
	select {
	case places <- struct{}{}:
		return s.Err()
	case <-s.life.Done():
		return s.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// admitReader pins the revision of t. If that is pinned already, the check of the head is left to the first read.
func (s *Store) admitReader(_ context.Context, t *txn) error {
	if err := cmp.Or(s.Err(), s.Away()); err != nil {
		return err
	}
	err := s.retry(unreachableAfter, func() (err error) {
		t.pin = s.pinned.join(s.head.Load().Commit)
		if t.pin == nil {
			t.pin, err = s.pins.ask(struct{}{})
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
	for away := s.Away(); away != nil; away = s.Away() {
		waits := s.Err() == nil && s.retryCtx.Err() == nil && sleep.For(ctx, retryInterval)
		if !waits {
			return cmp.Or(s.Err(), away)
		}
	}
	if err := s.acquire(ctx, s.writer); err != nil {
		return err
	}
	t.release = func() { <-s.writer }
	t.queued, t.revision = s.queue.state()
	t.wrote = map[string][]byte{}
	t.existed = map[string]bool{}
	t.timer = time.AfterFunc(idleTimeout, func() { _ = t.drop(store.ErrExpired) })
	return nil
}
