package replica_test

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

var threeNodes = core.Options{Nodes: 3, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}, Partitions: 2}

// appendJunk appends void records to partition 0, and returns an offset after them.
func appendJunk(c *core.Cluster, count, size int) int64 {
	l := c.OpenLog("junk", dsv.NewIncarnation())
	for range count {
		c.Must(l.Append(0, make([]byte, size), nil))
	}
	time.Sleep(3 * time.Second)
	return c.AppendBarrier(0)
}

func TestABacklogIsPulledAndThenReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, threeNodes)
		cut := c.Nodes[2]
		c.CutLog(2)
		first := c.AppendBarrier(0)
		last := appendJunk(c, 5000, 600)
		c.ExchangeInfo(2)
		if got := cut.Rep.Partitions.Applied(0); got != last {
			t.Fatalf("it has applied %d of %d records", got, last)
		}
		c.ExchangeInfo(1)
		q := &wire.Pull{Ranges: []*wire.PullRange{{From: first, Limit: 9}, {From: last, Limit: 9}}}
		answer, _, err := cut.Peers.Pull(t.Context(), "n1", q)
		c.Must(err)
		if !answer.Ranges[0].Evicted || len(answer.Ranges[1].Records) != 1 {
			t.Errorf("want only the newest records kept, got %v", answer)
		}
	})
}

func TestAFloodEvictsOnlyItsOwnPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, threeNodes)
		cut := c.Nodes[2]
		c.CutLog(2)
		quiet, control := c.AppendBarrier(1), c.AppendBarrier(commitlog.Control)
		last := appendJunk(c, 33*4, 256<<10)
		c.ExchangeInfo(8)
		if cut.Rep.Partitions.Applied(1) != quiet || cut.Rep.Partitions.Applied(commitlog.Control) != control {
			t.Error("it lacks the records of the other partitions")
		}
		if err := cut.Rep.Health.Check(health.LogCutOff); err == nil || !strings.Contains(err.Error(), "no longer have") {
			t.Errorf("it says: %v", err)
		}
		c.HealLog(2)
		cut.Applied(0, last)
	})
}

func TestMalformedPulls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, threeNodes)
		pull := func(ranges ...*wire.PullRange) (*wire.Pulled, error) {
			answer, _, err := c.Nodes[0].Peers.Pull(t.Context(), "n2", &wire.Pull{Ranges: ranges, WaitMs: math.MaxUint32})
			return answer, err
		}
		for _, ranges := range [][]*wire.PullRange{{{Partition: 2}}, {{Partition: 1 << 16}}, {{}, {}, {}, {}}} {
			if _, err := pull(ranges...); dsv.KindOf(err) != dsv.KindInvalid {
				t.Errorf("%v gives %v", ranges, err)
			}
		}
		for _, from := range []int64{math.MinInt64, -1, math.MaxInt64} {
			began := time.Now()
			answer, err := pull(&wire.PullRange{From: from, Limit: math.MaxUint32})
			if err != nil || len(answer.Ranges[0].Records) > 0 || time.Since(began) > time.Second {
				t.Errorf("from %d: %v, %v after %v", from, answer, err, time.Since(began))
			}
		}
	})
}

func TestAHigherLevelIsPulled(t *testing.T) {
	opt := threeNodes
	opt.Level = format.Newest - 1
	bubble(t, opt, func(t *testing.T, c *core.Cluster) {
		cut := c.Nodes[2]
		c.CutLog(2)
		appendConfig(c, func(next *meta.Config) { next.Level = format.Newest }, commitlog.Control, 0, 1)
		last := c.AppendBarrier(0)
		c.ExchangeInfo(5)
		if level := cut.Rep.Partitions.ConfigOf(0).Level; level != format.Newest || cut.Rep.Partitions.Applied(0) != last {
			t.Errorf("it has level %d, and %d of %d records", level, cut.Rep.Partitions.Applied(0), last)
		}
	})
}
