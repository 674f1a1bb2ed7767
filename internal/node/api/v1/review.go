package v1

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// review is GET /v1/access/review.
func (c call) review() error {
	q, err := c.reviewQuery()
	if err != nil {
		return err
	}
	format := cmp.Or(c.query.Get("format"), "json")
	if format != "json" && format != "csv" {
		return dsv.Invalid("format", "must be json or csv")
	}
	c.ExtendDeadline(gateway.AuditTimeout)
	result, err := c.Gateway.Audit.ReviewAccess(c.Context(), c.Session, q)
	if err != nil {
		return err
	}
	if err := c.Authenticate(); err != nil { // The token may have been revoked meanwhile.
		return err
	}
	if format == "csv" {
		return c.Send(http.StatusOK, "text/csv; charset=utf-8", review.CSV(result))
	}
	return c.reply(result, nil)
}

func (c call) reviewQuery() (q dsv.ReviewQuery, _ error) {
	period, periodErr := c.auditFilter()
	use, useErr := c.boolParam("use")
	if err := cmp.Or(periodErr, useErr); err != nil {
		return q, err
	}
	q = dsv.ReviewQuery{Target: c.query.Get("target"), Since: period.Since, Until: period.Until, Verbs: c.listParam("verb")}
	q.WithoutUse = c.query.Has("use") && !use
	for _, name := range c.listParam("layers") {
		layer, err := dsv.ParseNamespace(name)
		if err != nil {
			return q, err
		}
		q.Layers = append(q.Layers, layer)
	}
	if !c.query.Has("at") {
		return q, nil
	}
	if c.query.Has("since") || c.query.Has("until") {
		return q, dsv.Invalid("at", "cannot be combined with since or until")
	}
	at, err := c.timeParam("at", parse.Past)
	q.Since, q.Until = at, at.Add(time.Microsecond)
	return q, err
}

// listParam is a parameter with commas between its words.
func (c call) listParam(name string) []string {
	return strings.FieldsFunc(c.query.Get(name), func(r rune) bool { return r == ',' })
}
