package replica

import (
	"sync"

	"github.com/dsvault/dsv"
)

// latches are locks, one for each transaction. A stage, a revoke and the apply of the
// decision hold the one of their transaction while they change its rows. Callers get them in the
// order in which they came, so no flood of requests keeps the apply loop waiting. That loop
// queues for all that it needs in one step, so there is no deadlock.
type latches struct {
	mu   sync.Mutex
	last map[dsv.TxID]chan struct{} // closed when the last caller in the queue has unlocked
}

// lock takes the latches of transactions, which are distinct.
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
