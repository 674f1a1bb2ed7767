package apitest

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// Labels, limits and expiry are rules of the log, so their tests serve a real gateway of package core.
var errNeedsLog = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "apitest keeps no labels, limits or expiries")

func (c *Gateway) Entry(context.Context, *gateway.Session, dsv.Path, uint64) (gateway.Entry, error) {
	return gateway.Entry{}, errNeedsLog
}

func (c *Gateway) WriteEntry(
	context.Context, *gateway.Session, dsv.Namespace, dsv.Op, gateway.PlainForm, gateway.Meta,
) (dsv.Written, bool, error) {
	return dsv.Written{}, false, errNeedsLog
}

func (c *Gateway) Entries(context.Context, *gateway.Session, dsv.Path) (dsv.Metadata, []gateway.Entry, error) {
	return dsv.Metadata{}, nil, errNeedsLog
}

func (c *Gateway) Environment(context.Context, *gateway.Session, dsv.Namespace, bool) (gateway.Environment, error) {
	return gateway.Environment{}, errNeedsLog
}

func (c *Gateway) RefusesUnsafeReads(dsv.Namespace) bool { return true }

func (c *Gateway) Presence(context.Context, *gateway.Session, auth.Verb, dsv.Path) (gateway.Presence, error) {
	return gateway.Presence{}, errNeedsLog
}

func (c *Gateway) Metadata(_ context.Context, _ *gateway.Session, p dsv.Path, _ dsv.ReadOptions) (dsv.Metadata, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.secrets[p]) == 0 {
		return dsv.Metadata{}, errNotFound
	}
	return dsv.Metadata{}, errNeedsLog
}

func (c *Gateway) Limits(context.Context, *gateway.Session, dsv.Namespace, dsv.ReadOptions) (dsv.NamespaceLimits, error) {
	return dsv.NamespaceLimits{}, errNeedsLog
}

func (c *Gateway) SetLimits(
	context.Context, *gateway.Session, dsv.Namespace, dsv.LimitsChange, gateway.Meta,
) (dsv.NamespaceLimits, error) {
	return dsv.NamespaceLimits{}, errNeedsLog
}

func (c *Gateway) Watch(
	ctx context.Context, s *gateway.Session, ns dsv.Namespace, prefix string, from *dsv.Position, _ time.Time,
) (dsv.Changes, error) {
	return c.Changes(ctx, s, ns, prefix, from)
}
