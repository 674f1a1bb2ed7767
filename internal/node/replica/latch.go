package replica

import (
	"sync"

	"github.com/dsvault/dsv"
)

// latches are locks, one for each transaction. Prepare, Abort and the applier hold the latch of a transaction while
// they change its rows. Callers get a latch in the order in which they came, so no flood of requests keeps the applier
// waiting. The applier queues for all its latches in one step, so there is no deadlock.
type latches struct {
	mu   sync.Mutex
	last map[dsv.TxID]chan struct{} // closed when the last caller in the queue has unlocked
}

// lock takes the latches of transactions, which must be distinct.
func (l *latches) lock(ts ...dsv.TxID) (unlock func()) {
	done := make(chan struct{})
	var before []chan struct{}
	l.mu.Lock()
	for _, t := range ts {
		if c := l.last[t]; c != nil {
			before = append(before, c)
		}
		l.last[t] = done
	}
	l.mu.Unlock()
	for _, c := range before {
		<-c
	}
	return func() {
		l.mu.Lock()
		for _, t := range ts {
			if l.last[t] == done {
				delete(l.last, t)
			}
		}
		l.mu.Unlock()
		close(done)
	}
}
