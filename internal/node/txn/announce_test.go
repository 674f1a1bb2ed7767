package txn_test

import (
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAGroupWaitsForAnnouncedWrites(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		warm(t, c, 0)
		c.DelayLog(0, 15*time.Millisecond)
		timed := func(w *write) {
			began := time.Now()
			w.Result, w.err = run(n, w.limit, w.Request)
			w.took = time.Since(began)
		}
		alone := puts(c, 10)
		for _, w := range alone {
			timed(w)
		}
		usual := alone[9].took

		w := puts(c, 6)
		n.Runner.Announce(w[1].Request)
		var wg sync.WaitGroup
		wg.Go(func() { timed(w[0]) })
		time.Sleep(usual / 2)
		timed(w[1])
		wg.Wait()
		wantRecords(t, 1, w[0], w[1])

		n.Runner.Announce(w[5].Request)
		timed(w[2])
		if w[2].took <= usual || w[2].took > 2*usual {
			t.Errorf("a write took %v beside one that never came, and %v alone", w[2].took, usual)
		}
		w[5].Withdraw()
		timed(w[3])
		n.Runner.Announce(w[4].Request)
		timed(w[4])
		wantRecords(t, 3, w[2:5]...)
		if w[3].took > usual || w[4].took > usual {
			t.Errorf("writes with nobody to wait for took %v and %v, not %v", w[3].took, w[4].took, usual)
		}
	})
}
