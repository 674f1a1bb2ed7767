package v1

import (
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// mounts is GET /v1/cluster/mounts.
func (c call) mounts() error {
	mounts, err := c.Gateway.Mounts.Mounts(c.Context(), c.Session, c.query.Get("below"), dsv.Strict)
	enabled := slices.DeleteFunc(mounts, func(m dsv.Mount) bool { return m.Disabled })
	return c.reply(dsv.Mounts{Mounts: enabled}, err)
}

// mount is GET …/mount.
func (c call) mount() error {
	mount, err := c.Gateway.Mounts.MountOf(c.Context(), c.Session, c.Path.NS)
	if err == nil && (mount.Path == "" || mount.Disabled) {
		return gateway.ErrNoMount
	}
	return c.reply(mount, err)
}

// setMount is PUT and PATCH …/mount.
func (c call) setMount() error {
	var change dsv.MountChange
	others := intoVariables(map[string]any{
		"version":               &change.Version,
		"default_lease_seconds": &change.DefaultLeaseSeconds,
		"max_lease_seconds":     &change.MaxLeaseSeconds,
		"adopt":                 &change.Adopt,
		"implicit_version":      &change.ImplicitVersion,
		"plain_values":          &change.PlainValues,
	})
	err := c.jsonBody(0, func(d *decoder, name string) error {
		if name != "description" {
			return others(d, name)
		}
		text, err := d.text(name)
		change.Description = &text
		return err
	})
	if err != nil {
		return err
	}
	set := c.Gateway.Mounts.EnableMount
	if c.Route.Method == http.MethodPatch {
		set = c.Gateway.Mounts.TuneMount
	}
	return c.reply(set(c.Context(), c.Session, c.Path.NS, change, gateway.Meta{RequestID: c.ID}))
}

// disableMount is DELETE …/mount.
func (c call) disableMount() error {
	keep, err := c.boolParam("keep_secrets")
	if err != nil {
		return err
	}
	ctx := c.ExtendDeadline(gateway.DisableTimeout)
	if err := c.Gateway.Mounts.DisableMount(ctx, c.Session, c.Path.NS, keep, gateway.Meta{RequestID: c.ID}); err != nil {
		return err
	}
	return c.SendEmpty(http.StatusNoContent)
}
