package node

import (
	"errors"
	"sync/atomic"
)

// seal holds the reason why a node does not serve requests. The zero value is unsealed. It is safe for concurrent use.
type seal struct {
	reason atomic.Pointer[error]
}

// set seals the node, or replaces the reason if it is sealed already.
func (s *seal) set(reason string) { s.setCause(errors.New(reason)) }

// setCause is like set, but takes an error. A finding is shown as a fault, and any other error as a step of the start.
func (s *seal) setCause(err error) { s.reason.Store(&err) }

// updateCause replaces the reason why the node is sealed. An unsealed node stays unsealed.
func (s *seal) updateCause(err error) {
	was := s.reason.Load()
	if was != nil {
		s.reason.CompareAndSwap(was, &err)
	}
}

// clear unseals the node.
func (s *seal) clear() { s.reason.Store(nil) }

func (s *seal) isSet() bool { return s.reason.Load() != nil }

// cause returns why the node is sealed, or nil if it is not.
func (s *seal) cause() error {
	why := s.reason.Load()
	if why == nil {
		return nil
	}
	return *why
}
