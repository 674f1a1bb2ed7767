package storetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

func take(t *testing.T, w *store.Watcher) []store.Event {
	t.Helper()
	events, err := w.Take()
	Must(t, err)
	return events
}

func (b Backend) testWatchGivesWholeCommits(t *testing.T) {
	s := b.open(t)
	Put(t, s, "a:before", "v")
	w, err := s.Watch(t.Context(), []byte("a"), []byte("a:"), []byte("c"))
	Must(t, err)
	tx := Begin(t, s, store.ReadWrite)
	first := tx.Revision() + 1
	Must(t, tx.Put([]byte("a:aborted"), nil))
	Must(t, tx.Abort())

	Put(t, s, "c", "", "b", "unwatched", "a:1", "1")
	Put(t, s, "b", "unwatched")
	tx = Begin(t, s, store.ReadWrite)
	_, err = tx.DeletePrefix([]byte("a:"))
	Must(t, err)
	Must(t, tx.CommitNoSync())

	<-w.Ready()
	Same(t, "events", take(t, w), []store.Event{
		{Revision: first, Rows: []store.Row{{Key: []byte("a:1"), Value: []byte("1")}, {Key: []byte("c"), Value: []byte{}}}},
		{Revision: first + 2, Rows: []store.Row{{Key: []byte("a:1")}, {Key: []byte("a:before")}}},
	})
	Same(t, "events that come twice", len(take(t, w)), 0)
}

// A copy that begins amid commits gets all later ones, in order and without a gap.
func (b Backend) testWatchKeepsACopy(t *testing.T) {
	s := b.open(t)
	began, err := s.Watch(t.Context())
	Must(t, err)
	wait := writeConcurrently(t, s, 20, func(tx store.Txn) error {
		n := tx.Revision()
		_, err := tx.Delete(fmt.Append(nil, n%7))
		return errors.Join(err, tx.Put(fmt.Append(nil, n%11), fmt.Append(nil, n)))
	})
	<-began.Ready()
	w, err := s.Watch(t.Context())
	Must(t, err)
	tx := Begin(t, s, store.ReadOnly)
	read := tx.Revision()
	rows := readAll(t, tx)
	wait()

	revision := read
	for _, event := range take(t, w) {
		if event.Revision <= read {
			continue
		}
		revision++
		Same(t, "revision", event.Revision, revision)
		for _, row := range event.Rows {
			delete(rows, string(row.Key))
			if row.Value != nil {
				rows[string(row.Key)] = string(row.Value)
			}
		}
	}
	tx = Begin(t, s, store.ReadOnly)
	Same(t, "last revision", revision, tx.Revision())
	Same(t, "the copy", rows, readAll(t, tx))
}

func (b Backend) testWatchOverflows(t *testing.T) {
	s := b.open(t)
	w, err := s.Watch(t.Context())
	Must(t, err)
	large := strings.Repeat("v", store.MaxValue)
	for range store.WatchBytes/store.MaxValue + 1 {
		Put(t, s, "k", large)
	}
	_, err = w.Take()
	WantErr(t, err, store.ErrMissed)
	Put(t, s, "k", "small")
	Same(t, "events after the overflow", len(take(t, w)), 1)
}

func (b Backend) testWatchEnds(t *testing.T) {
	s := b.open(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancelled, err := s.Watch(ctx)
	cancel()
	Must(t, err)
	<-cancelled.Ready()
	_, err = cancelled.Take()
	WantErr(t, err, context.Canceled)

	w, err := s.Watch(t.Context())
	Must(t, err)
	Must(t, s.Close())
	<-w.Ready()
	_, err = w.Take()
	WantErr(t, err, store.ErrClosed)
	_, err = s.Watch(t.Context())
	WantErr(t, err, store.ErrClosed)
}
