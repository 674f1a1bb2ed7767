package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/server/cache"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/state"
)

// driftShown is how long a difference stays a finding after it was mended.
const driftShown = time.Hour

var errCacheStale = retryLater("this node has not heard from its store for 10 s, " +
	"so it cannot tell which tokens are valid; use another node")

// Cache returns the settings cache.
func (r *Replica) Cache() *cache.Cache { return r.cache }

func (r *Replica) openCache(cfg Config) (err error) {
	r.cache, err = cache.Open(r.tasks.Ctx, cache.Config{
		Store:    cfg.Store,
		Logger:   r.env.logger,
		MinPause: cfg.ReloadMin,
		MaxPause: cfg.ReloadMax,
	})
	return err
}

// cacheLoop runs the cache, and stops the replica if the store is damaged or lost.
func (r *Replica) cacheLoop(ctx context.Context) {
	err := r.cache.Run(ctx)
	if errors.Is(err, control.ErrDigest) {
		err = fmt.Errorf("%w: %w", state.ErrDamaged, err)
	}
	if ctx.Err() == nil {
		r.fail(err)
	}
}

// VerifyStore is cache.Cache.Verify, with errors for a client.
func (r *Replica) VerifyStore(ctx context.Context, reload uint64) (dsv.StoreReport, error) {
	report, err := r.cache.Verify(ctx, reload)
	report.Node = r.Node()
	if errors.Is(err, control.ErrDigest) {
		return report, dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("the settings in the store of %s are damaged, "+
			"so it has taken none of them, and stops. See docs/runbooks/cache-drift.md", r.Node()))
	}
	return report, r.clientError(err)
}

func (r *Replica) cacheStale() bool { return r.cache.Silence() >= cache.MaxSilence }

func (r *Replica) detectDrift() *health.Finding {
	stats := r.cache.Stats()
	if time.Since(stats.LastDriftAt) >= driftShown {
		return nil
	}
	last := stats.LastDrift
	return health.CacheDrift.Newf("found settings in its memory or index that differed from its store, last at %s (%s: %s %.32q)",
		stats.LastDriftAt.UTC().Format(time.RFC3339), last.Kind, last.Type, last.ID)
}
