package crowd

import "sync"

// Share divides an amount among callers. No caller may hold more than remains free. So one caller gets
// at most half, two get two thirds together, and something is always left for the next. The zero value has given out nothing.
type Share struct {
	mu   sync.Mutex
	used int64
	of   map[string]int64
}

// Take reports whether a caller got n more, of an amount of most in all.
func (s *Share) Take(caller string, n, most int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ok := s.of[caller]+n <= most-s.used
	if ok {
		s.add(caller, n)
	}
	return ok
}

// Give returns n of what a caller took.
func (s *Share) Give(caller string, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(caller, -n)
}

func (s *Share) add(caller string, n int64) {
	if s.of == nil {
		s.of = map[string]int64{}
	}
	s.used += n
	if s.of[caller] += n; s.of[caller] == 0 {
		delete(s.of, caller)
	}
}

// Used is what all callers hold together.
func (s *Share) Used() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}
