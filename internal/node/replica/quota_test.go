package replica_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The bound on staged bytes is given back whatever becomes of the rows.
func TestStagedBytesAreBounded(t *testing.T) {
	bubble(t, core.Options{StagedBytes: 6000}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var hs []*core.ManualTxn
		var err error
		for range 100 {
			h := c.Begin("app", create("K", strings.Repeat("v", 600)))
			if err = h.TryPrepareAt(0); err != nil {
				break
			}
			hs = append(hs, h)
		}
		if !errors.Is(err, replica.ErrStagedFull) || dsv.KindOf(err) != dsv.KindTooMany || len(hs) < 2 {
			t.Fatalf("after %d stages: %v, want 429", len(hs), err)
		}
		if b := n.Rep.Inspector.Stats().StagedBytes; b <= 0 || b > 6000 {
			t.Errorf("%d staged bytes", b)
		}
		c.Must(errors.Join(hs[0].Abort(0), hs[1].Abort(0)))
		if err := c.Begin("app", create("K", strings.Repeat("v", 600))).TryPrepareAt(0); err != nil {
			t.Errorf("after a revoke: %v", err)
		}
		c.Eventually(time.Minute, func() error { // the rest never gets a COMMIT
			if n.Rep.Inspector.Stats().Staged != 0 {
				return errors.New("rows without a COMMIT are still there")
			}
			return nil
		})
		quiet(t, n, 0, 0)
	})
}

// A hostile node prepares without end and commits nothing. The others still find room for what they prepare.
func TestStagedBytesOfOneGateway(t *testing.T) {
	bubble(t, core.Options{StagedBytes: 30_000}, func(t *testing.T, c *core.Cluster) {
		value := strings.Repeat("v", 600)
		for i := range 100 {
			_ = c.Begin("app", create(fmt.Sprint("K", i), value)).TryPrepareAt(0)
		}
		if err := c.BeginAs("n2", "app", create("OTHER", value)).TryPrepareAt(0); err != nil {
			t.Errorf("another node: %v", err)
		}
	})
}

// What has no shards takes memory too, also when it was staged and taken back.
func TestStagedMarkersAreBounded(t *testing.T) {
	bubble(t, core.Options{StagedBytes: 30_000}, func(t *testing.T, c *core.Cluster) {
		for _, abort := range []bool{false, true} {
			var err error
			for i := 0; err == nil && i < 100; i++ {
				h := c.Begin("app", core.Op{Kind: metapb.OpKind_DELETE, Key: fmt.Sprint("K", i)})
				if err = h.TryPrepareAt(0); err == nil && abort {
					c.Must(h.Abort(0))
				}
			}
			if !errors.Is(err, replica.ErrStagedFull) {
				t.Errorf("taken back %v: after 100 markers: %v", abort, err)
			}
			c.WaitSettled(time.Minute)
		}
	})
}
