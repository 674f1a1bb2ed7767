package drivers_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/internal/store/storetest"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// counted counts the open snapshots of a database.
type counted struct {
	driver.DB
	server string
	open   atomic.Int64
}

func (c *counted) Server() string { return c.server }

func (c *counted) Snapshot(ctx context.Context) (driver.Snapshot, error) {
	snapshot, err := c.DB.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	c.open.Add(1)
	return countedSnapshot{snapshot, c}, nil
}

type countedSnapshot struct {
	driver.Snapshot
	db *counted
}

func (s countedSnapshot) Close() {
	s.Snapshot.Close()
	s.db.open.Add(-1)
}

func TestSlowReadersPinOnlySoManySnapshots(t *testing.T) {
	// The store keeps the newest snapshot of a server open without readers, and that of a file not.
	for name, server := range map[string]string{"file": "", "server": "a server"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testPinLimit(t, server) })
		})
	}
}

func testPinLimit(t *testing.T, server string) {
	const limit = 64
	at := newSite(t, servers.New(t, "sqlite", ""))
	db := &counted{DB: at.connect(t), server: server}
	st, err := sealed.Open(t.Context(), db, at.opt)
	must(t, err)
	t.Cleanup(func() { _ = st.Close() })
	var slow []store.Txn
	for i := range limit {
		must(t, put(st, "k", fmt.Sprint(i)))
		slow = append(slow, storetest.Begin(t, st, store.ReadOnly))
	}

	must(t, put(st, "k", "newest"))
	err = has(st, "k", "newest")
	wantErr(t, err, store.ErrUnreachable)
	if !strings.Contains(err.Error(), "slow readers") {
		t.Errorf("the error does not name the cause: %v", err)
	}
	storetest.Same(t, "open snapshots", db.open.Load(), int64(limit))

	waiting := make(chan error, 1)
	go func() { waiting <- has(st, "k", "newest") }()
	synctest.Wait()
	storetest.Same(t, "readers that did not wait", len(waiting), 0)
	must(t, slow[0].Abort())
	must(t, <-waiting)

	// One free place serves any number of revisions.
	for i := range 3 {
		must(t, put(st, "later", fmt.Sprint(i)))
		must(t, has(st, "later", fmt.Sprint(i)))
	}
	for i := 1; i < limit; i++ {
		storetest.Same(t, "a slow reader's row", storetest.GetIn(t, slow[i], "k"), fmt.Sprint(i))
		must(t, slow[i].Abort())
	}
	must(t, st.Close())
	storetest.Same(t, "open snapshots at the end", db.open.Load(), int64(0))
}
