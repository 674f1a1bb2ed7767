package cache

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store"
)

// MaxStaleness is how long a cache may be used after it last knew that it had all commits of its store.
const MaxStaleness = 10 * time.Second

// retryInterval is the time between attempts to catch up with a store that does not answer.
const retryInterval = time.Second

// Config configures a Cache. All but Store is optional.
type Config struct {
	Store  store.Store
	Logger *slog.Logger
	// MinInterval and MaxInterval bound the time between reloads. The defaults are a minute and a day.
	MinInterval, MaxInterval time.Duration
}

// Cache is the settings of one store, in memory. It is safe for concurrent use.
type Cache struct {
	cfg      Config
	watcher  *store.Watcher
	reloads  *reloads
	settings atomic.Pointer[auth.TokenSet]
	gapSince atomic.Pointer[time.Time] // since when the settings may lack commits, or nil
	indexed  atomic.Bool

	// lock is held to change settings, gapSince and the fields below. It is a channel, because the goroutine that has
	// it may wait for the store, and others must be able to give up.
	lock chan struct{}
	// expiredUpTo is the time, in microseconds, up to which expired tokens may have been dropped.
	expiredUpTo int64
	// touched has the settings that have changed since the running comparison began. It is nil if none runs, or if
	// missed commits have invalidated the comparison.
	touched map[key]bool
}

// key names a setting.
type key struct{ settingType, id string }

func keyOf(c auth.Change) key { return key{c.Type, c.ID} }

// Open reads all settings of a store, and watches it until ctx ends. It returns control.ErrDigest if they are damaged.
func Open(ctx context.Context, cfg Config) (*Cache, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.MaxInterval = cmp.Or(cfg.MaxInterval, max(24*time.Hour, cfg.MinInterval))
	cfg.MinInterval = cmp.Or(cfg.MinInterval, min(time.Minute, cfg.MaxInterval))
	watcher, err := cfg.Store.Watch(ctx, control.WatchPrefixes()...)
	if err != nil {
		return nil, err
	}
	c := &Cache{
		cfg:         cfg,
		watcher:     watcher,
		reloads:     newReloads(cfg.MinInterval, cfg.MaxInterval),
		lock:        make(chan struct{}, 1),
		expiredUpTo: time.Now().UnixMicro(),
	}
	c.settings.Store(new(auth.TokenSet))
	if err := c.load(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

// Settings returns the newest settings. They must not be used to authorize anybody while Staleness is MaxStaleness or
// more.
func (c *Cache) Settings() *auth.TokenSet { return c.settings.Load() }

// Staleness returns how long ago the cache last knew that it has all commits of its store.
func (c *Cache) Staleness() time.Duration {
	staleness := c.watcher.Staleness()
	if since := c.gapSince.Load(); since != nil {
		return max(staleness, time.Since(*since))
	}
	return staleness
}

// Indexed reports whether the index rows of the settings are known to be complete.
func (c *Cache) Indexed() bool { return c.indexed.Load() }

// Commit durably commits a transaction that has changed settings, and returns when the cache has them. All such
// transactions must be committed in this way. Once tx is committed, Commit fails only if ctx ends or the store is lost.
func (c *Cache) Commit(ctx context.Context, tx store.Txn) error {
	return c.locked(ctx, func() error {
		if err := tx.Commit(); err != nil {
			return err
		}
		return c.catchUp(ctx)
	})
}

func (c *Cache) locked(ctx context.Context, f func() error) error {
	select {
	case c.lock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-c.lock }()
	return f()
}

// catchUp brings the cache up to the newest commit, and waits for the store if it must. The caller holds the lock.
func (c *Cache) catchUp(ctx context.Context) error {
	events, err := c.watcher.Take()
	if err != nil {
		c.markGap()
		if !errors.Is(err, store.ErrMissed) {
			return err
		}
	}
	for _, event := range events {
		c.applyEvent(event)
	}
	for c.gapSince.Load() != nil {
		err := c.load(ctx)
		if err == nil || isFatal(err) {
			return err
		}
		if !sleep.For(ctx, retryInterval) {
			return ctx.Err()
		}
	}
	return nil
}

// isFatal reports whether an error means that the store cannot be used again.
func isFatal(err error) bool {
	return errors.Is(err, control.ErrDigest) || errors.Is(err, store.ErrFailed) || errors.Is(err, store.ErrClosed)
}

// applyEvent applies a commit of the state machine. Any other commit triggers a reload, which checks it against the
// digest.
func (c *Cache) applyEvent(event store.Event) {
	revision, changes, ok := control.ReadEvent(event)
	switch {
	case c.gapSince.Load() != nil: // Applying it would advance the revision past missing commits.
	case !ok || revision < c.Settings().Revision():
		c.reloads.request(0)
	default:
		c.apply(revision, changes)
	}
}

func (c *Cache) apply(revision uint64, changes []auth.Change) {
	if len(changes) == 0 && revision == c.Settings().Revision() {
		return
	}
	c.settings.Store(c.Settings().With(revision, changes))
	if c.touched != nil {
		for _, change := range changes {
			c.touched[keyOf(change)] = true
		}
	}
}

func (c *Cache) markGap() {
	now := time.Now()
	c.gapSince.CompareAndSwap(nil, &now)
	c.touched = nil
}

// load reads all settings from the store. The cache knows that it lacks some, so differences are no drift.
func (c *Cache) load(ctx context.Context) error {
	return store.View(ctx, c.cfg.Store, func(tx store.Txn) error {
		found, err := compare(ctx, tx, c.Settings(), c.expiredUpTo)
		if err != nil {
			return err
		}
		c.apply(found.stored, found.changes())
		c.gapSince.Store(nil)
		return nil
	})
}

// dropExpired removes the tokens that have expired at now. If the clock was set back, it fetches those that are valid
// again. The caller holds the lock.
func (c *Cache) dropExpired(ctx context.Context, now time.Time) error {
	if now.UnixMicro() < c.expiredUpTo {
		c.markGap()
	}
	c.expiredUpTo = now.UnixMicro()
	c.apply(c.Settings().Revision(), c.Settings().Expired(c.expiredUpTo))
	return c.catchUp(ctx)
}
