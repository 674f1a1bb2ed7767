package v1

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
)

// namespaceHistory is GET /v1/ns/{ns}/history.
func (c call) namespaceHistory() (err error) {
	var o dsv.HistoryOptions
	if c.query.Has("before") {
		if o.Before, err = c.timeParam("before", parse.Past); err != nil {
			return err
		}
	}
	if c.query.Has("since") {
		if o.Since, err = c.timeParam("since", parse.Past); err != nil {
			return err
		}
	}
	if o.Limit, err = c.limitParam(dsv.MaxList); err != nil {
		return err
	}
	if o.Consistency, o.MinPosition, err = c.consistency(); err != nil {
		return err
	}
	h, err := c.Gateway.History.NamespaceHistory(c.Context(), c.Session, c.Path.NS, o)
	return c.replyWithPosition(h, err, h.Position, 0, false)
}

// planRollback is GET /v1/ns/{ns}/rollback.
func (c call) planRollback() error {
	read, err := c.readOptions()
	if err != nil {
		return err
	}
	if read.At.IsZero() {
		return dsv.Invalid("at", "is missing: give the time to go back to")
	}
	o := dsv.RollbackOptions{At: read.At, After: c.query.Get("after"), Consistency: read.Consistency, MinPosition: read.MinPosition}
	if _, err := dsv.ParseKey(o.After); err != nil && o.After != "" {
		return dsv.Invalid("after", dsv.AsError(err).Detail)
	}
	plan, err := c.Gateway.History.PlanRollback(c.Context(), c.Session, c.Path.NS, o)
	return c.replyWithPosition(plan, err, plan.Position, 0, false)
}
