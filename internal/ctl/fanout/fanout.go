// Package fanout makes many requests a few at a time.
package fanout

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// These are the numbers of requests that may be under way.
const (
	Requests = 8
	Batches  = 4 // A node bounds the memory that one caller's requests take.
)

// Each calls do for 0 to n-1, with up to limit calls at a time. It stops at the first error.
func Each(ctx context.Context, limit, n int, do func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for i := range n {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return do(ctx, i)
		})
	}
	return group.Wait()
}

// Map is like Each for items, and returns the results in their order.
func Map[T, U any](ctx context.Context, limit int, items []T, do func(context.Context, T) (U, error)) ([]U, error) {
	results := make([]U, len(items))
	err := Each(ctx, limit, len(items), func(ctx context.Context, i int) (err error) {
		results[i], err = do(ctx, items[i])
		return err
	})
	return results, err
}
