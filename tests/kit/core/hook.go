package core

import "sync/atomic"

// Hook is a value that a test sets while the node's goroutines read it.
type Hook[T any] struct{ value atomic.Pointer[T] }

// Set makes the node use a value from now on. The zero value turns the hook off.
func (h *Hook[T]) Set(value T) { h.value.Store(&value) }

// get returns what was set last, or the zero value.
func (h *Hook[T]) get() (value T) {
	if set := h.value.Load(); set != nil {
		value = *set
	}
	return value
}
