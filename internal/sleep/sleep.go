// Package sleep has two ways to pause: for a time, and for other threads.
package sleep

import (
	"context"
	"time"
)

// For waits for d or until ctx ends. It reports whether ctx goes on.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Never is a context that has ended, for a call that must not wait.
var Never = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()
