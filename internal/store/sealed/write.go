package sealed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/store"
)

const (
	forever = time.Duration(math.MaxInt64)
	// warnInterval is the time between two log lines about a commit that keeps failing.
	warnInterval = 30 * time.Second
)

// writeQueue writes the queued commits until the store ends.
func (s *Store) writeQueue() {
	for s.Err() == nil {
		batch := s.queue.batch()
		if len(batch) == 0 {
			select {
			case <-s.queue.wake:
			case <-s.ctx.Done():
			}
			continue
		}
		written, err := s.write(batch[len(batch)-1].revision, newestRows(batch))
		switch {
		case err == nil:
			for _, c := range batch {
				s.cache.Commit(c.writes, c.revision)
			}
			s.head.Store(written)
			for _, c := range batch {
				s.feed.Publish(c.revision, c.writes)
			}
			s.queue.acknowledge(len(batch))
		case errors.Is(err, store.ErrDiskFull):
			s.queue.refuse(err)
		default:
			_ = s.fail(err)
		}
	}
	s.queue.close(s.Err())
}

// newestRows returns the last write of each key in a batch, in key order.
func newestRows(batch []*commit) []store.Row {
	var rows []store.Row
	for _, c := range slices.Backward(batch) {
		rows = append(rows, c.rows...)
	}
	slices.SortStableFunc(rows, compareKeys)
	return slices.CompactFunc(rows, func(a, b store.Row) bool { return bytes.Equal(a.Key, b.Key) })
}

func compareKeys(a, b store.Row) int { return bytes.Compare(a.Key, b.Key) }

// write takes the database to a revision, however long that takes, and returns its new head.
// After store.ErrDiskFull nothing was written.
func (s *Store) write(revision uint64, rows []store.Row) (*head, error) {
	old := s.head.Load()
	next := old.at(revision)
	var full error
	var warned time.Time
	err := s.retry(forever, func() error {
		ctx, cancel := context.WithTimeout(s.ctx, commitTimeout)
		defer cancel()
		commitErr := s.db.Commit(ctx, old.raw, next.raw, rows)
		if commitErr == nil {
			return nil
		}
		written, err := s.outcome(old, next)
		switch {
		case written || err != nil:
			return err
		case errors.Is(commitErr, store.ErrDiskFull):
			full = commitErr
			return nil
		case time.Since(warned) >= warnInterval:
			warned = time.Now()
			s.opt.Logger.Warn("the database has not taken a commit, which is sent again. "+
				"See docs/runbooks/database-away.md", "err", commitErr)
		}
		return commitErr
	})
	return next, errors.Join(err, full)
}

// outcome waits for the database, and reports whether a write from old to next has happened in spite of its error.
func (s *Store) outcome(old, next *head) (written bool, err error) {
	var found *head
	err = s.retry(forever, func() (err error) {
		found, err = s.readHead()
		return err
	})
	switch {
	case err != nil || bytes.Equal(found.raw, old.raw):
		return false, err
	case bytes.Equal(found.raw, next.raw):
		return true, nil
	}
	return false, s.fail(fmt.Errorf("%w: it has commit %d, which it had refused", ErrRolledBack, found.Commit))
}
