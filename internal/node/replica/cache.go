package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/node/cache"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
)

// driftFindingTTL is how long drift in the settings cache stays a finding after it was corrected.
const driftFindingTTL = time.Hour

var errCacheStale = retryLater("this node has not heard from its store for 10 s, " +
	"so it cannot tell which tokens are valid; use another node")

// Cache returns the settings cache.
func (se *Settings) Cache() *cache.Cache { return se.partitions.cache }

func (se *Settings) openCache(cfg Config) (err error) {
	se.partitions.cache, err = cache.Open(se.life.tasks.Ctx, cache.Config{
		Store:       cfg.Store,
		Logger:      se.env.logger,
		MinInterval: cfg.ReloadMin,
		MaxInterval: cfg.ReloadMax,
	})
	return err
}

// cacheLoop runs the cache, and stops the replica if the store is damaged or lost.
func (se *Settings) cacheLoop(ctx context.Context) {
	err := se.partitions.cache.Run(ctx)
	if errors.Is(err, control.ErrDigest) {
		err = fmt.Errorf("%w: %w", state.ErrDamaged, err)
	}
	if ctx.Err() == nil {
		se.life.fail(err)
	}
}

// VerifyStore is cache.Cache.Verify, with errors for a client.
func (se *Settings) VerifyStore(ctx context.Context, reload uint64) (dsv.StoreReport, error) {
	report, err := se.partitions.cache.Verify(ctx, reload)
	report.Node = se.env.node
	if errors.Is(err, control.ErrDigest) {
		return report, dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("the settings in the store of %s are damaged, "+
			"so it stops without using them. See docs/runbooks/disk-damaged.md", se.env.node))
	}
	return report, se.db.clientError(err)
}

func (se *Settings) cacheStale() bool { return se.partitions.cache.Staleness() >= cache.MaxStaleness }

func (se *Settings) detectDrift() *health.Finding {
	stats := se.partitions.cache.Stats()
	if time.Since(stats.LastDriftAt) >= driftFindingTTL {
		return nil
	}
	last := stats.LastDrift
	return health.CacheDrift.Newf("found settings in its memory or index that differed from its store, last at %s (%s: %s %.32q)",
		stats.LastDriftAt.UTC().Format(time.RFC3339), last.Kind, last.Type, last.ID)
}
