package node

import "sync/atomic"

// seal holds the reason why a node does not serve requests. The zero value is open. It is safe for concurrent use.
type seal struct {
	why atomic.Pointer[string]
}

// set seals the node, or replaces the reason if it is sealed already.
func (s *seal) set(reason string) { s.why.Store(&reason) }

// waitFor makes err the reason of a sealed node. An open node stays open.
func (s *seal) waitFor(err error) {
	was := s.why.Load()
	if was != nil {
		s.why.CompareAndSwap(was, new(err.Error()))
	}
}

// lift lets the node serve.
func (s *seal) lift() { s.why.Store(nil) }

func (s *seal) isSet() bool { return s.why.Load() != nil }

// reason returns why the node is sealed, and whether it is.
func (s *seal) reason() (reason string, sealed bool) {
	why := s.why.Load()
	if why == nil {
		return "", false
	}
	return *why, true
}
