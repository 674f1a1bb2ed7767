// Package fanout makes many requests a few at a time.
package fanout

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/dsvault/dsv"
)

// These are the numbers of requests that may be under way.
const (
	Requests = 8
	Batches  = 4 // A node bounds the memory that one caller's requests take.

	smallWrites = 32 // A write mostly waits for disks and the log, and the nodes make one record of several.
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

// Writes is Each for batches of writes, whose operations and bytes size returns. As many are under way as take the room
// of Batches full ones.
func Writes(ctx context.Context, n int, size func(i int) (ops, bytes int), do func(ctx context.Context, i int) error) error {
	const full = dsv.MaxBatchBytes
	group, ctx := errgroup.WithContext(ctx)
	room := semaphore.NewWeighted(Batches * full)
	for i := range n {
		ops, bytes := size(i)
		share := int64(min(max(ops*(full/dsv.MaxBatchOps), bytes, Batches*full/smallWrites), full))
		if err := room.Acquire(ctx, share); err != nil {
			return cmp.Or(group.Wait(), err)
		}
		group.Go(func() error {
			err := do(ctx, i)
			if err == nil { // No other batch takes the place of one that has failed.
				room.Release(share)
			}
			return err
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
