package health

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// Alarms keeps the findings that background work raises and clears, at most one of each kind. It is for conditions that
// are too slow to detect on each request. The zero value has none, and is safe for concurrent use.
type Alarms struct {
	mu     sync.Mutex
	raised map[*Kind]*Finding
}

// Raise keeps f in place of an earlier finding of its kind. It reports whether the message is new, and so worth a
// line in the log.
func (a *Alarms) Raise(f *Finding) (isNew bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.raised == nil {
		a.raised = map[*Kind]*Finding{}
	}
	before := a.raised[f.Kind]
	a.raised[f.Kind] = f
	return before == nil || before.Error() != f.Error()
}

// Clear ends the findings of the given kinds.
func (a *Alarms) Clear(kinds ...*Kind) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, k := range kinds {
		delete(a.raised, k)
	}
}

// Has reports whether a finding of any of the given kinds is raised.
func (a *Alarms) Has(kinds ...*Kind) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(kinds, func(k *Kind) bool { return a.raised[k] != nil })
}

// All returns the raised findings, in the order of their ids.
func (a *Alarms) All() []*Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.raised), func(x, y *Finding) int { return cmp.Compare(x.Kind.id, y.Kind.id) })
}
