package apitest

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// Labels, limits and expiry are rules of the log, so their tests serve a real gateway of package core.
var errNeedsLog = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "apitest keeps no labels, limits or expiries")

func (c *Gateway) Entry(context.Context, *coordinator.Session, dsv.Path, uint64) (coordinator.Entry, error) {
	return coordinator.Entry{}, errNeedsLog
}

func (c *Gateway) WriteEntry(
	context.Context, *coordinator.Session, dsv.Namespace, dsv.Op, dsv.Secret, coordinator.Meta,
) (dsv.Written, bool, error) {
	return dsv.Written{}, false, errNeedsLog
}

func (c *Gateway) Entries(context.Context, *coordinator.Session, dsv.Path) (dsv.Metadata, []coordinator.Entry, error) {
	return dsv.Metadata{}, nil, errNeedsLog
}

func (c *Gateway) Metadata(_ context.Context, _ *coordinator.Session, p dsv.Path, _ dsv.ReadOptions) (dsv.Metadata, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.secrets[p]) == 0 {
		return dsv.Metadata{}, errNotFound
	}
	return dsv.Metadata{}, errNeedsLog
}

func (c *Gateway) Limits(context.Context, *coordinator.Session, dsv.Namespace, dsv.ReadOptions) (dsv.NamespaceLimits, error) {
	return dsv.NamespaceLimits{}, errNeedsLog
}

func (c *Gateway) SetLimits(
	context.Context, *coordinator.Session, dsv.Namespace, dsv.LimitsChange, coordinator.Meta,
) (dsv.NamespaceLimits, error) {
	return dsv.NamespaceLimits{}, errNeedsLog
}

func (c *Gateway) Watch(
	ctx context.Context, s *coordinator.Session, ns dsv.Namespace, prefix string, from *dsv.Position, _ time.Time,
) (dsv.Changes, error) {
	return c.Changes(ctx, s, ns, prefix, from)
}
