// Package sleep has the pause that ends early when its caller gives up.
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
