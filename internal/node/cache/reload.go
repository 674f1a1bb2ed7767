package cache

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/store"
)

// maxListed is how many differences one reload lists and logs. It counts all.
const maxListed = 1000

// errGap means that commits were missed during a comparison, so its result is unusable.
var errGap = errors.New("cache: commits were missed during the reload")

// reload compares the cache and the indexes with the settings in the store, and repairs them.
func (c *Cache) reload(ctx context.Context) (dsv.StoreReport, error) {
	found, err := c.repairCache(ctx)
	for errors.Is(err, errGap) {
		found, err = c.repairCache(ctx)
	}
	report := dsv.StoreReport{Settings: found.settings, Revision: found.stored}
	message := "the settings cache differed from the store, and is mended"
	if err != nil {
		message = "the store differs from the settings cache and from its own digest, and is not taken"
	}
	for _, d := range found.differences {
		drift := dsv.Drift{Kind: d.kind, Type: d.Type, ID: d.ID}
		c.reportDrift(&report, drift, message, "cache_revision", found.cached, "store_revision", found.stored)
	}
	if err == nil {
		err = c.repairIndexes(ctx, &report)
	}
	return report, err
}

// reportDrift counts, lists and logs one difference.
func (c *Cache) reportDrift(report *dsv.StoreReport, d dsv.Drift, message string, attributes ...any) {
	c.reloads.countDrift(d)
	report.Differences++
	if len(report.Drift) < maxListed {
		report.Drift = append(report.Drift, d)
		c.cfg.Logger.With("kind", d.Kind, "type", d.Type, "id", d.ID).Error(message, attributes...)
	}
}

// repairCache compares the cache with a snapshot of the store from the same moment, and corrects the cache. Commits
// continue meanwhile. The settings that they change are newer than the snapshot, so they are left alone. The only error
// that comes with differences is control.ErrDigest.
func (c *Cache) repairCache(ctx context.Context) (comparison, error) {
	var (
		tx          store.Txn
		cached      *auth.TokenSet
		expiredUpTo int64
	)
	err := c.locked(ctx, func() (err error) {
		if err := c.catchUp(ctx); err != nil {
			return err
		}
		tx, err = c.cfg.Store.Begin(ctx, store.ReadOnly)
		if err != nil {
			return err
		}
		cached, expiredUpTo = c.Settings(), c.expiredUpTo
		c.touched = map[key]bool{}
		return nil
	})
	if err != nil {
		return comparison{}, err
	}
	found, readErr := compare(ctx, tx, cached, expiredUpTo)
	_ = tx.Abort()

	err = c.locked(ctx, func() error {
		touched := c.touched
		c.touched = nil
		if readErr != nil {
			return nil
		}
		if touched == nil {
			return errGap
		}
		changes := slices.DeleteFunc(found.changes(), func(change auth.Change) bool { return touched[keyOf(change)] })
		c.apply(max(found.stored, c.Settings().Revision()), changes)
		return nil
	})
	if err != nil {
		return comparison{}, err
	}
	return found, readErr
}

// repairIndexes repairs all indexes. Faults are drift only if the indexes were complete before: snapshots, backups and
// earlier versions of DSV write settings without index rows.
func (c *Cache) repairIndexes(ctx context.Context, report *dsv.StoreReport) error {
	wereComplete := c.Indexed()
	for _, index := range control.Indexes() {
		ids, err := index.RepairIndex(ctx, c.cfg.Store)
		if wereComplete {
			for _, id := range ids {
				drift := dsv.Drift{Kind: dsv.DriftIndex, Type: index.Name(), ID: id}
				c.reportDrift(report, drift, "the index rows of a setting were wrong", "mended", err == nil)
			}
		}
		if err != nil {
			c.indexed.Store(wereComplete && len(ids) == 0)
			return err
		}
		if !wereComplete && len(ids) > 0 {
			c.cfg.Logger.Info("settings are indexed", "type", index.Name(), "count", len(ids))
		}
	}
	c.indexed.Store(true)
	return nil
}
