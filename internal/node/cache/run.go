package cache

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// expiryInterval is how long an expired token stays in memory at most. It is refused from the moment that it expires.
const expiryInterval = time.Minute

// Run follows the store, builds missing index rows, reloads, and drops expired tokens. It returns when ctx ends or
// the store cannot be used any more. The error is control.ErrDigest if the settings in the store are damaged.
func (c *Cache) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return c.followLoop(ctx) })
	group.Go(func() error { return c.reloadLoop(ctx) })
	return group.Wait()
}

func (c *Cache) followLoop(ctx context.Context) (err error) {
	expiry := time.NewTicker(expiryInterval)
	defer expiry.Stop()
	for err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-c.watcher.Ready():
			err = c.locked(ctx, func() error { return c.catchUp(ctx) })
		case <-expiry.C:
			err = c.locked(ctx, func() error { return c.dropExpired(ctx, time.Now()) })
		}
	}
	return err
}

func (c *Cache) reloadLoop(ctx context.Context) error {
	if err := c.repairIndexes(ctx, new(dsv.StoreReport)); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("the settings are not indexed; queries read them all until a reload succeeds", "err", err)
	}
	for c.reloads.begin(ctx) {
		began := time.Now()
		report, err := c.reload(ctx)
		c.reloads.finish(report, err)
		if isFatal(err) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			c.cfg.Logger.Warn("the reload of the settings failed; the cache stays as it is", "err", err)
		}
		sleep.For(ctx, time.Since(began)) // So requests for reloads cannot take more than half of a processor.
	}
	return ctx.Err()
}

// Verify asks Run for a reload now, and returns the report. If ctx ends first, the report is not Done, and has only the
// number of the reload. Pass that number to go on waiting, and 0 otherwise. Concurrent callers share a reload.
func (c *Cache) Verify(ctx context.Context, number uint64) (dsv.StoreReport, error) {
	return c.reloads.await(ctx, c.reloads.request(number))
}

// Stats returns what the reloads have found so far.
func (c *Cache) Stats() Stats { return c.reloads.snapshot() }
