package auth

import (
	"sync"
	"sync/atomic"
)

// Ends takes the temporary bindings that have ended out of a node's settings. It remembers them, so that none comes back
// when the clock is set back. The zero Ends is ready, and safe for concurrent use.
type Ends struct {
	mu   sync.Mutex
	last atomic.Pointer[endsView]
}

// endsView is the result of [Ends.InForce] for one snapshot of the settings.
type endsView struct {
	stored, inForce *TokenSet
	ended           map[string]bool // the ids of the bindings that only stored has
	nextMicros      int64           // the next end, or 0 if there is none
}

// InForce returns the stored settings without the bindings that have ended. It reads the clock only while there is a
// temporary binding.
func (e *Ends) InForce(stored func() *TokenSet, nowMicros func() int64) *TokenSet {
	if last := e.last.Load(); last.holds(stored(), nowMicros) {
		return last.inForce
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	last := e.last.Load()
	next := &endsView{stored: stored(), ended: map[string]bool{}}
	if last.holds(next.stored, nowMicros) {
		return last.inForce
	}
	var removals []Change
	for _, b := range next.stored.Policy().temporaries().all {
		if last != nil && last.ended[b.ID] || nowMicros() >= b.ExpiresMicros {
			next.ended[b.ID] = true
			removals = append(removals, Change{Type: BindingType, ID: b.ID})
		} else {
			next.nextMicros = b.ExpiresMicros
		}
	}
	next.inForce = next.stored
	if len(removals) > 0 {
		next.inForce = next.stored.With(next.stored.revision, removals)
	}
	e.last.Store(next)
	return next.inForce
}

// holds reports whether the view, which may be nil, is still right.
func (v *endsView) holds(stored *TokenSet, nowMicros func() int64) bool {
	return v != nil && v.stored == stored && (v.nextMicros == 0 || nowMicros() < v.nextMicros)
}
