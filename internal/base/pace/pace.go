// Package pace tells a device or a server that stays slow from one that has paused once.
package pace

import (
	"sync"
	"time"
)

const (
	slowAfter  = 700 * time.Millisecond // An operation that takes this long is slow.
	slowStreak = 3                      // This many slow operations in a row are no accident.
	memory     = 20 * time.Second       // Slow operations are forgotten if no other follows within this time.
)

// Meter watches the durations of operations that normally take milliseconds. The zero value is ready, and is safe for
// concurrent use.
type Meter struct {
	mu       sync.Mutex
	streak   int
	lastSlow time.Time // when the last slow operation ended
}

// Done records an operation that has ended now. Operations that waited at the same time count as one.
func (m *Meter) Done(began time.Time) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case began.Before(m.lastSlow):
	case now.Sub(began) < slowAfter:
		m.streak = 0
	case began.Sub(m.lastSlow) >= memory:
		m.streak = 1
		m.lastSlow = now
	default:
		m.streak++
		m.lastSlow = now
	}
}

// Slow reports whether the latest operations were all slow.
func (m *Meter) Slow() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.streak >= slowStreak && time.Since(m.lastSlow) < memory
}
