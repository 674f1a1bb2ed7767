package sealed

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// maxReaders bounds the connections that a burst of requests opens.
	maxReaders = 16
	// youngFor is how long a reader counts toward maxReaders. Backups and checkpoints must not shut requests out.
	youngFor = 250 * time.Millisecond
	// idleWithin is how long a writable transaction may go unused. Its whole life is not bounded, since the largest
	// record must pass on a distant database too.
	idleWithin = 30 * time.Second
)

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

// acquire waits for a place in a semaphore. A free place is taken even if ctx has ended.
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

// admitReader gives t its snapshot.
func (s *Store) admitReader(ctx context.Context, t *txn) error {
	if err := s.acquire(ctx, s.readers); err != nil {
		return err
	}
	t.release = sync.OnceFunc(func() { <-s.readers })
	err := s.Away()
	if err == nil {
		err = s.retry(awayAfter, func() error {
			snapshot, found, err := s.snapshot()
			if err == nil {
				t.snapshot = snapshot
				t.revision = found.Commit
			}
			return err
		})
	}
	if err != nil {
		t.release()
		return err
	}
	t.timer = time.AfterFunc(youngFor, t.release)
	return nil
}

// admitWriter waits for the turn of t. Its first read takes the snapshot, so one that only writes needs none.
func (s *Store) admitWriter(ctx context.Context, t *txn) error {
	for away := s.Away(); away != nil; away = s.Away() {
		waits := s.Err() == nil && s.patience.Err() == nil && sleep.For(ctx, retryEvery)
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
	t.timer = time.AfterFunc(idleWithin, func() { _ = t.drop(store.ErrExpired) })
	return nil
}
