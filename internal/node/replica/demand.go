package replica

import "sync/atomic"

// demand tells the feed whether requests at this node need its newest state. It is safe for concurrent use.
type demand struct {
	wake func() // ends the feed's wait for records

	noted   atomic.Bool  // a request has come since the feed last asked
	waiters atomic.Int64 // requests that wait for a record now
	holding atomic.Bool  // the feed may be holding records back, and must be woken
}

// note has the feed apply records without holding them back, now and for a while. It does not block.
func (d *demand) note() {
	if d.noted.Load() {
		return
	}
	d.noted.Store(true)
	if d.holding.Load() {
		d.wake()
	}
}

// beginWait is note for a request that goes on needing records until it calls endWait.
func (d *demand) beginWait() {
	d.waiters.Add(1)
	d.note()
}

func (d *demand) endWait() { d.waiters.Add(-1) }

// take reports whether a request has come since the last call, or still waits. The feed must set holding before it
// calls take, so that a later request wakes it.
func (d *demand) take() bool { return d.noted.Swap(false) || d.waiters.Load() > 0 }
