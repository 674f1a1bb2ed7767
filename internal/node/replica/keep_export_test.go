package replica

import (
	"context"
	"time"
)

// EvictKeptAt removes the kept shards that would go if the clock said now.
func (r *Replica) EvictKeptAt(ctx context.Context, now time.Time) error {
	return r.upkeep.evictor.evictKept(ctx, now)
}
