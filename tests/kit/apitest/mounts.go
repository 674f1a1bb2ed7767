package apitest

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

func (c *Gateway) AppliedMount(dsv.Namespace) (dsv.Mount, error) { return dsv.Mount{}, nil }

func (c *Gateway) MountOf(context.Context, *coordinator.Session, dsv.Namespace) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Gateway) Mounts(context.Context, *coordinator.Session, string, dsv.Consistency) ([]dsv.Mount, error) {
	return nil, errNeedsLog
}

func (c *Gateway) FindUnmounted(context.Context, *coordinator.Session, dsv.Namespace) (string, error) {
	return "", errNeedsLog
}

func (c *Gateway) EnableMount(context.Context, *coordinator.Session, dsv.Namespace, dsv.MountChange, coordinator.Meta) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Gateway) TuneMount(context.Context, *coordinator.Session, dsv.Namespace, dsv.MountChange, coordinator.Meta) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Gateway) DisableMount(context.Context, *coordinator.Session, dsv.Namespace, bool, coordinator.Meta) error {
	return errNeedsLog
}

func (c *Gateway) HasIssuer(string) bool { return false }

func (c *Gateway) HasBinding(string, string) bool { return false }

// HasEndToEndIssuer reports that there is none.
func (c *Gateway) HasEndToEndIssuer(_, _ string) (bool, error) { return false, nil }
