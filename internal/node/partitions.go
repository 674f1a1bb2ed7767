package node

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
)

// partitionCount is the number of partitions of the log. If the configuration file does not set it, the node reads it
// from a CONFIG before it opens its replica. It is safe for concurrent use.
type partitionCount struct {
	assumed int          // is used until the number is known
	known   atomic.Int64 // 0 until then
}

func newPartitionCount(cfg config.Config) *partitionCount {
	c := &partitionCount{assumed: cfg.Log.Partitions}
	if !cfg.PartitionsUnset {
		c.known.Store(int64(cfg.Log.Partitions))
	}
	return c
}

func (c *partitionCount) get() int { return cmp.Or(int(c.known.Load()), c.assumed) }

// forConfig returns the number that the node would use with the given configuration.
func (c *partitionCount) forConfig(file config.Config) int {
	if file.PartitionsUnset {
		return c.get()
	}
	return file.Log.Partitions
}

// loadFromStore reads the number from the store's CONFIG, unless it is known. It stays unknown if there is no CONFIG.
func (c *partitionCount) loadFromStore(ctx context.Context, st store.Store) error {
	if c.known.Load() > 0 {
		return nil
	}
	return store.View(ctx, st, func(tx store.Txn) error {
		conf, found, err := meta.ReadConfig(tx, commitlog.Control)
		if found {
			c.known.Store(int64(conf.Partitions))
		}
		return err
	})
}

// loadFromLog reads the number from the log, unless it is known. It returns nil only if the number is known afterwards.
func (c *partitionCount) loadFromLog(ctx context.Context, client commitlog.Config) error {
	if c.known.Load() > 0 {
		return nil
	}
	count, err := recovery.CountPartitions(ctx, client)
	if settings, wrong := errors.AsType[*commitlog.SettingsError](err); wrong {
		return unusableTopics(err, settings.Missing() != "")
	}
	c.known.Store(int64(count))
	return err
}
