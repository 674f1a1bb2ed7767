package apitest

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

func (c *Gateway) AppliedMount(dsv.Namespace) (dsv.Mount, error) { return dsv.Mount{}, nil }

func (c *Gateway) MountOf(context.Context, *gateway.Session, dsv.Namespace) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Gateway) Mounts(context.Context, *gateway.Session, string, dsv.Consistency) ([]dsv.Mount, error) {
	return nil, errNeedsLog
}

func (c *Gateway) FindUnmounted(context.Context, *gateway.Session, dsv.Namespace) (string, error) {
	return "", errNeedsLog
}

func (c *Gateway) EnableMount(context.Context, *gateway.Session, dsv.Namespace, dsv.MountChange, gateway.Meta) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Gateway) TuneMount(context.Context, *gateway.Session, dsv.Namespace, dsv.MountChange, gateway.Meta) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Gateway) DisableMount(context.Context, *gateway.Session, dsv.Namespace, bool, gateway.Meta) error {
	return errNeedsLog
}

func (c *Gateway) HasIssuer(string) bool { return false }

func (c *Gateway) HasBinding(string, string) bool { return false }

// HasEndToEndIssuer reports that there is none.
func (c *Gateway) HasEndToEndIssuer(_, _ string) (bool, error) { return false, nil }
