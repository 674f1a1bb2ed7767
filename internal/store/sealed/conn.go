package sealed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

const (
	pollInterval  = time.Second
	retryInterval = 100 * time.Millisecond
	// unreachableAfter is how long a database may fail to answer before it counts as unreachable. A leader election of
	// etcd is shorter.
	unreachableAfter = 3 * time.Second
	// readTimeout and commitTimeout bound one request.
	readTimeout   = 10 * time.Second
	commitTimeout = 30 * time.Second
)

// Unreachable returns store.ErrUnreachable with its cause while the database does not answer, and otherwise nil.
func (s *Store) Unreachable() error {
	if err := s.unreachable.Load(); err != nil {
		return *err
	}
	return nil
}

// errUnreachable returns store.ErrUnreachable with the text of its cause. It does not wrap the cause, or callers would
// mistake a timeout in it for the end of their own context.
func errUnreachable(cause error) error { return fmt.Errorf("%w: %v", store.ErrUnreachable, cause) }

// snapshot makes one attempt to get a snapshot. If its head is not valid, the store fails.
func (s *Store) snapshot() (driver.Snapshot, *head, error) {
	ctx, cancel := context.WithTimeout(s.ctx, unreachableAfter)
	defer cancel()
	acknowledged := s.head.Load()
	sentAt := time.Now()
	snapshot, err := s.db.Snapshot(ctx)
	if err != nil {
		return nil, nil, err
	}
	found, err := acknowledged.check(snapshot.Head())
	if err != nil {
		snapshot.Close()
		return nil, nil, s.fail(err)
	}
	s.lastContact.Store(&sentAt)
	return snapshot, found, nil
}

// readResult has the head and some rows, from one state of the database.
type readResult struct {
	head   *head
	values map[string][]byte // nil for a row that does not exist
}

// get makes one attempt to read the head and some keys, which may repeat or be nil. If the head is not valid, the store fails.
func (s *Store) get(keys [][]byte) (readResult, error) {
	ctx, cancel := context.WithTimeout(s.ctx, unreachableAfter)
	defer cancel()
	keys = append([][]byte{[]byte(driver.HeadKey)}, keys...)
	// No row has a key that is too long, and such keys must not make the request fail for the others.
	keys = slices.DeleteFunc(keys, func(key []byte) bool { return key == nil || len(key) > driver.MaxKey })
	slices.SortFunc(keys, bytes.Compare)
	acknowledged := s.head.Load()
	sentAt := time.Now()
	rows, err := s.db.Get(ctx, slices.CompactFunc(keys, bytes.Equal))
	if err != nil {
		return readResult{}, err
	}
	values := make(map[string][]byte, len(rows))
	for _, row := range rows {
		if row.Value == nil {
			row.Value = []byte{}
		}
		values[string(row.Key)] = row.Value
	}
	found, err := acknowledged.check(values[driver.HeadKey])
	if err != nil {
		return readResult{}, s.fail(err)
	}
	s.lastContact.Store(&sentAt)
	return readResult{head: found, values: values}, nil
}

// readHead is get for a caller that needs only the head.
func (s *Store) readHead() (*head, error) {
	got, err := s.get(nil)
	return got.head, err
}

// retry repeats an attempt until it succeeds. It returns store.ErrUnreachable if the attempts have failed for the given
// time, and the store's error if the store has ended.
func (s *Store) retry(timeout time.Duration, attempt func() error) error {
	began := time.Now()
	for {
		err := attempt()
		switch {
		case err == nil:
			return nil
		case s.Err() != nil:
			return s.Err()
		case time.Since(began) >= timeout, s.retryCtx.Err() != nil, errors.Is(err, errSnapshotLost):
			return errUnreachable(err)
		}
		sleep.For(s.ctx, retryInterval)
	}
}

// poll checks the head also while there are no transactions, and decides whether the database is unreachable.
func (s *Store) poll() {
	for sleep.For(s.ctx, pollInterval) {
		err := s.retry(unreachableAfter, func() error {
			_, err := s.readHead()
			return err
		})
		switch {
		case s.Err() != nil:
			return
		case err == nil:
			if s.unreachable.Swap(nil) != nil {
				s.opt.Logger.Info("the database answers again")
			}
		case s.feed.Staleness() < unreachableAfter:
			// Other requests have succeeded, so only one connection or one member is at fault.
		case s.unreachable.Swap(&err) == nil:
			s.opt.Logger.Error("this node waits for its database. See docs/runbooks/database-away.md", "err", err)
		}
	}
}

// watchForeignWrites tells the watchers when the database reports a foreign write, or could not report one for a while.
func (s *Store) watchForeignWrites() {
	started := false
	for {
		err := s.db.Watch(s.ctx, func() {
			s.gone.Store(false)
			if started {
				s.feed.Invalidate()
			}
			started = true
		})
		s.gone.Store(errors.Is(err, store.ErrGone))
		if errors.Is(err, errors.ErrUnsupported) || !sleep.For(s.ctx, pollInterval) {
			return
		}
	}
}
