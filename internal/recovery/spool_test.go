package recovery_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// dying is a store whose process ends after some transactions that write.
type dying struct {
	store.Store
	left int
}

func (d *dying) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	if mode != store.ReadOnly {
		if d.left--; d.left < 0 {
			return nil, errors.New("the process has ended")
		}
	}
	return d.Store.Begin(ctx, mode)
}

// A node crashes at each step of installing a snapshot, and the new log is lost then. It still has a complete snapshot.
func TestACrashLeavesACompleteSnapshot(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		write(c, "K", "old", a, b)
		c.CutLog(1)
		write(c, "K", "new", a)
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, a.Store)
		before, _ := snapshotOf(c, b.Store)
		after, _ := snapshotOf(c, a.Store)
		noLog, quiet, resumed := commitlog.Config{}, slog.New(slog.DiscardHandler), 0
		for steps, crashed := 0, true; crashed; steps++ {
			st := badger.OpenMemory()
			view(c, b.Store, func(tx store.Txn) error {
				return state.EachBackupChunk(tx, func(p *metapb.Chunk) error { return state.AddBackupChunk(ctx, st, p) })
			})
			_, err := recovery.Follow(ctx, &dying{st, steps}, logConfig(c), quiet)
			crashed = err != nil
			s := recovery.Source{Host: core.Follows(false), Store: st, ClusterID: c.Config().ClusterID, Partitions: 1}
			r, err := s.Report()
			if err != nil {
				resumed++
				_, err = recovery.Follow(ctx, st, noLog, quiet)
				c.Must(err)
				r, err = s.Report()
				c.Must(err)
			}
			if got, _ := snapshotOf(c, st); string(got[0]) != string([][][]byte{before, after}[r.Generation][0]) {
				t.Errorf("after %d steps it follows log %d with another state", steps, r.Generation)
			}
			c.Must(st.Close())
		}
		if resumed == 0 {
			t.Error("no crash fell into the change")
		}
	})
}
