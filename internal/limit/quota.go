package limit

import (
	"sync"
	"time"
)

// Quota divides an amount among callers. No caller may hold more than remains free. So one caller gets
// at most half, two get two thirds together, and something is always left for the next. The zero value has given out nothing.
type Quota struct {
	mu   sync.Mutex
	used int64
	of   map[string]int64
}

// Take reports whether a caller got n more, of an amount of most in all.
func (s *Quota) Take(caller string, n, most int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ok := s.of[caller]+n <= most-s.used
	if ok {
		s.add(caller, n)
	}
	return ok
}

// Release returns n of what a caller took.
func (s *Quota) Release(caller string, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(caller, -n)
}

func (s *Quota) add(caller string, n int64) {
	if s.of == nil {
		s.of = map[string]int64{}
	}
	s.used += n
	if s.of[caller] += n; s.of[caller] == 0 {
		delete(s.of, caller)
	}
}

// Used is what all callers hold together.
func (s *Quota) Used() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// Of is what one caller holds.
func (s *Quota) Of(caller string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[caller]
}

// Lines bounds the log lines that others can cause: each one once a minute, and 100 in that minute.
// The zero value is ready, and safe for concurrent use.
type Lines struct {
	mu    sync.Mutex
	said  map[string]bool
	since time.Time
}

// Allow reports whether a line may be logged now.
func (l *Lines) Allow(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= time.Minute {
		l.said, l.since = map[string]bool{}, time.Now()
	}
	if l.said[line] || len(l.said) >= 100 {
		return false
	}
	l.said[line] = true
	return true
}
