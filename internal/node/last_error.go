package node

import "sync/atomic"

// lastError remembers the outcome of a repeated check, so that a lasting failure is logged only once. It has no getter
// for the text on purpose: an error about a file may quote the file, and status must not show that.
type lastError struct {
	text atomic.Pointer[string]
}

// set records an outcome, nil for success. It reports whether err is a failure that differs from the last outcome.
func (l *lastError) set(err error) (isNew bool) {
	if err == nil {
		l.text.Store(nil)
		return false
	}
	text := err.Error()
	before := l.text.Swap(&text)
	return before == nil || *before != text
}

// failed reports whether the last outcome was a failure.
func (l *lastError) failed() bool { return l.text.Load() != nil }
