package apitest

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

func (c *Coordinator) AppliedMount(dsv.Namespace) (dsv.Mount, error) { return dsv.Mount{}, nil }

func (c *Coordinator) MountOf(context.Context, *coordinator.Session, dsv.Namespace) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Coordinator) Mounts(context.Context, *coordinator.Session, string, dsv.Consistency) ([]dsv.Mount, error) {
	return nil, errNeedsLog
}

func (c *Coordinator) Unmounted(context.Context, *coordinator.Session, dsv.Namespace) (string, error) {
	return "", errNeedsLog
}

func (c *Coordinator) EnableMount(context.Context, *coordinator.Session, dsv.Namespace, dsv.MountChange, coordinator.Meta) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Coordinator) TuneMount(context.Context, *coordinator.Session, dsv.Namespace, dsv.MountChange, coordinator.Meta) (dsv.Mount, error) {
	return dsv.Mount{}, errNeedsLog
}

func (c *Coordinator) DisableMount(context.Context, *coordinator.Session, dsv.Namespace, bool, coordinator.Meta) error {
	return errNeedsLog
}

func (c *Coordinator) HasIssuer(string) bool { return false }

func (c *Coordinator) HasBinding(string, string) bool { return false }

// HasEndToEndIssuer reports that there is none.
func (c *Coordinator) HasEndToEndIssuer(_, _ string) (bool, error) { return false, nil }
