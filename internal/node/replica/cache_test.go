package replica_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// muteStore tells its watchers of no commit, and is as silent as a test says.
type muteStore struct {
	store.Store
	silence atomic.Int64
}

func (s *muteStore) Watch(ctx context.Context, prefixes ...[]byte) (*store.Watcher, error) {
	feed := &store.Feed{Staleness: func() time.Duration { return time.Duration(s.silence.Load()) }}
	return feed.Watch(ctx, prefixes...)
}

func mute(n *core.Node) *muteStore {
	n.Stop()
	s := &muteStore{Store: n.Store}
	n.Store = s
	n.Start()
	n.Ready()
	return s
}

func TestCacheOfASilentStoreRefusesCallers(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := mute(n)
		for _, seconds := range []time.Duration{9, 10, 0} {
			s.silence.Store(int64(seconds * time.Second))
			_, err := n.Gateway.Auth.Authenticate(t.Context(), c.Token)
			refuses := dsv.KindOf(err) == dsv.KindUnavailable
			if refuses != (seconds == 10) || refuses != n.Rep.Health.Has(health.FailsReadiness) {
				t.Errorf("after %d s: %v", seconds, err)
			}
		}
	})
}

func TestCacheDriftIsAFinding(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		_, err := n.Gateway.Access.VerifyStore(t.Context(), n.Session(), 0)
		c.Must(errors.Join(err, n.Rep.Health.Check(health.CacheDrift)))

		logStart := func() meta.LogStart {
			at, err := replica.Read(n.Rep.Database, func(tx store.Txn) (meta.LogStart, error) { return state.LogStartOf(tx, commitlog.Control) })
			c.Must(err)
			return at
		}
		before := logStart()
		change(c, n, func(tx store.Txn) error {
			_, err := tx.DeletePrefix([]byte(datastore.IndexRows))
			return err
		})
		if logStart() != before {
			t.Error("the snapshot depends on index rows")
		}

		report, err := n.Gateway.Access.VerifyStore(t.Context(), n.Session(), 0)
		if report.Differences != 2 || !n.Rep.Health.Has(health.CacheDrift) {
			t.Errorf("%+v, %v", report, err)
		}
		page, err := n.Gateway.Access.ListTokens(t.Context(), n.Session(), dsv.TokenQuery{Where: []string{"verb=admin", "prefix=/"}})
		if len(page.Tokens) != 1 || page.Tokens[0].ID != c.Admin.ID {
			t.Errorf("%+v, %v", page, err)
		}
	})
}

func TestCacheStopsANodeWithDamagedSettings(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := mute(n)
		change(c, n, func(tx store.Txn) error { return control.Tokens().Delete(tx, c.Admin.ID) })
		if _, err := n.Gateway.Access.VerifyStore(t.Context(), n.Session(), 0); dsv.KindOf(err) != dsv.KindConflict {
			t.Fatal(err)
		}
		<-n.Rep.Lifecycle.Failed()
		if !errors.Is(n.Rep.Lifecycle.Err(), state.ErrDamaged) || !n.Rep.Partitions.Tokens().Has(c.Admin.ID) {
			t.Errorf("it stops with %v, and has %v", n.Rep.Lifecycle.Err(), inspect.TokenIDs(n.Rep.Partitions.Tokens()))
		}
		n.Stop()
		n.Store = s.Store
		n.Start()
		n.Ready()
		if report, err := n.Gateway.Access.VerifyStore(t.Context(), n.Session(), 0); report.Settings != 2 || report.Differences != 0 {
			t.Errorf("after a restart: %+v, %v", report, err)
		}
	})
}
