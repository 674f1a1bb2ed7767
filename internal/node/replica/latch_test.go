package replica

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
)

// Requests keep two latches busy in turn, so that both are never free at once. The apply loop gets them all the same.
func TestLatchesStarveNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ts, began := &latches{last: map[dsv.TxID]chan struct{}{}}, []dsv.TxID{{T0: 1}, {T0: 2}}, time.Now()
		var inside [2]atomic.Int32
		var flood sync.WaitGroup
		for i := range 6 {
			flood.Go(func() {
				for time.Since(began) < time.Minute {
					unlock := l.lock(ts[i%2])
					inside[i%2].Add(1)
					time.Sleep(time.Duration(7919+i%2*3001) * time.Microsecond)
					inside[i%2].Add(-1)
					unlock()
				}
			})
		}
		time.Sleep(time.Second)
		unlock := l.lock(ts...)
		if took := time.Since(began); took > 2*time.Second || inside[0].Load()+inside[1].Load() > 0 {
			t.Errorf("after %v it has the latches, and so have %d and %d others", took, inside[0].Load(), inside[1].Load())
		}
		unlock()
		flood.Wait()
	})
}
