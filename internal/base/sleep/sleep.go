// Package sleep has the ways to pause: for a time, until the next tick, and for other threads.
package sleep

import (
	"context"
	"time"
)

// For waits for d or until ctx is done. It returns false if ctx is done.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// UntilTick is like For, but waits until the clock shows the next multiple of period. Loops that wait in this way share
// their wake-ups, which are most of what an idle process costs.
func UntilTick(ctx context.Context, period time.Duration) bool {
	return For(ctx, time.Until(NextTick(period)))
}

// NextTick returns when UntilTick would return. A later change of the clock does not move that.
func NextTick(period time.Duration) time.Time {
	now := time.Now()
	return now.Add(period - now.Sub(now.Truncate(period)))
}

// Canceled is a context that is already done, for a call that must not wait.
var Canceled = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()
