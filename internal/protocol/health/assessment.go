package health

import (
	"maps"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// Assessment keeps a node's latest findings, and since when each has held. Status, metrics, probes and the log all show
// it. The zero value has no findings, and is safe for concurrent use.
type Assessment struct {
	mu        sync.Mutex
	began     time.Time // of the check that gave these findings
	since     map[findingKey]time.Time
	described []dsv.Finding
}

// findingKey identifies a finding across checks, although the numbers in its text may change.
type findingKey struct {
	kind    *Kind
	subject string
}

func (f *Finding) findingKey() findingKey { return findingKey{f.Kind, f.subject} }

// Update stores the findings of a check that began at the given time, and returns them as the API shows them: each
// cause once, the worst first, and its effects after it. The findings are not stored if those of a later check already
// are. The caller must not change the result.
func (a *Assessment) Update(began time.Time, findings []*Finding) []dsv.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	since := map[findingKey]time.Time{}
	for _, f := range findings {
		first, known := a.since[f.findingKey()]
		if !known {
			first = began
		}
		since[f.findingKey()] = first
	}
	described := describe(findings, since)
	if !began.Before(a.began) {
		a.began = began
		a.since = since
		a.described = described
	}
	return described
}

// Findings returns the result of the latest Update.
func (a *Assessment) Findings() []dsv.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.described
}

// Matches reports whether the latest Update had findings of the same kinds and subjects.
func (a *Assessment) Matches(findings []*Finding) bool {
	found := map[findingKey]bool{}
	for _, f := range findings {
		found[f.findingKey()] = true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.EqualFunc(found, a.since, func(bool, time.Time) bool { return true })
}
