package node

import (
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/node/cache"
)

func addCacheMetrics(add metrics.Add, c *cache.Cache) {
	stats := c.Stats()
	add("dsv_cache_settings", "Tokens and other settings in this node's memory.", float64(c.Settings().Len()), nil)
	add("dsv_cache_silence_seconds", "How long the cache has not heard from its store. At 10 the node refuses callers.",
		c.Staleness().Seconds(), nil)
	add("dsv_cache_reloads_total", "Comparisons of the cache with the store.", float64(stats.Reloads), nil)
	add("dsv_cache_reload_failures_total", "Reloads that ended with an error.", float64(stats.Failures), nil)
	add("dsv_cache_reload_duration_seconds", "How long the last reload took.", stats.Took.Seconds(), nil)
	add("dsv_cache_reload_pause_seconds", "The present pause between reloads.", stats.Interval.Seconds(), nil)
	for kind, count := range stats.Drift {
		add("dsv_cache_drift_total", "Settings in which the cache or an index differed from the store.",
			float64(count), map[string]string{"kind": string(kind)})
	}
}
