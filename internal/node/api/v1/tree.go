package v1

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// listTree is GET /v1/cluster/secrets.
func (c call) listTree() (err error) {
	o := dsv.TreeOptions{Below: c.query.Get("below")}
	if c.query.Has("below") { // A variable that is not set must not list the secrets of all tenants.
		if _, err := dsv.ParseNamespace(o.Below); err != nil {
			return dsv.Invalid("below", dsv.AsError(err).Detail)
		}
	}
	after := c.query.Get("after")
	c.query.Del("after") // It is not a key here, and the gateway checks it.
	if o.ListOptions, err = listOptions(c, "prefix", dsv.ParseKey); err != nil {
		return err
	}
	o.After = after
	selectors, err := c.listFilters(&o.ListOptions)
	if err != nil {
		return err
	}
	names, err := c.Gateway.Secrets.ListTree(c.Context(), c.Session, o, selectors...)
	if err != nil {
		return err
	}
	return c.reply(names, c.Authenticate()) // The token may have expired during the wait for the log.
}

// erase is POST …/erase.
func (c call) erase() error {
	m, err := c.writeMeta()
	if err != nil {
		return err
	}
	var o dsv.EraseOptions
	if o.Recursive, err = c.boolParam("recursive"); err != nil {
		return err
	}
	if c.R.ContentLength != 0 { // A field such as dry_run must not be ignored.
		if err := c.jsonBody(0, intoVariables(nil)); err != nil {
			return err
		}
	}
	ctx := c.ExtendDeadline(gateway.DisableTimeout)
	return c.reply(c.Gateway.Secrets.Erase(ctx, c.Session, c.Path.NS, o, m))
}
