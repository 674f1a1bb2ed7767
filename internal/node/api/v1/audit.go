package v1

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// auditRoute returns a route under /v1/audit. The namespace is in the query, so the gateway authorizes it.
func auditRoute(name string, query func(call) (any, error), params ...string) api.Route {
	handle := func(c call) error {
		c.ExtendDeadline(gateway.AuditTimeout)
		result, err := query(c)
		if err != nil {
			return err
		}
		return c.reply(result, c.Authenticate()) // The token may have been revoked meanwhile.
	}
	return api.Route{
		Method:  http.MethodGet,
		Pattern: "/v1/audit/" + name,
		Guard:   api.Authenticated,
		Handle:  handler(handle, params...),
	}
}

var (
	auditParams     = []string{"namespace", "key", "caller", "since", "until"}
	auditPageParams = slices.Concat(auditParams, []string{"operation", "outcome", "after", "limit"})
	auditReadParams = slices.Concat(auditParams, []string{"by"})
)

// auditEvents is GET /v1/audit/events.
func (c call) auditEvents() (any, error) {
	f, filterErr := c.auditFilter()
	limit, limitErr := c.limitParam(dsv.MaxList)
	if err := cmp.Or(filterErr, limitErr); err != nil {
		return nil, err
	}
	return c.Gateway.Audit.AuditEvents(c.Context(), c.Session, f, c.query.Get("after"), cmp.Or(limit, dsv.DefaultList))
}

// auditRecords is GET /v1/audit/records.
func (c call) auditRecords() (any, error) {
	f, filterErr := c.auditFilter()
	limit, limitErr := c.limitParam(dsv.MaxList)
	if err := cmp.Or(filterErr, limitErr); err != nil {
		return nil, err
	}
	return c.Gateway.Audit.AuditRecords(c.Context(), c.Session, f, c.query.Get("after"), cmp.Or(limit, dsv.DefaultList))
}

// auditReads is GET /v1/audit/reads.
func (c call) auditReads() (any, error) {
	f, err := c.auditFilter()
	if err != nil {
		return nil, err
	}
	by := cmp.Or(dsv.AuditGrouping(c.query.Get("by")), dsv.AuditByCaller)
	if by != dsv.AuditByCaller && by != dsv.AuditBySecret && by != dsv.AuditByExposure {
		return nil, dsv.Invalid("by", "must be caller, secret or exposure")
	}
	return c.Gateway.Audit.AuditReads(c.Context(), c.Session, f, by)
}

// auditReaders is GET /v1/audit/readers.
func (c call) auditReaders() (any, error) {
	f, err := c.auditFilter()
	if err != nil {
		return nil, err
	}
	return c.Gateway.Audit.AuditReaders(c.Context(), c.Session, f)
}

// auditChains is GET /v1/audit/chains.
func (c call) auditChains() (any, error) { return c.Gateway.Audit.AuditVerify(c.Context(), c.Session) }

func (c call) auditFilter() (dsv.AuditFilter, error) {
	f := dsv.AuditFilter{
		Namespace: c.query.Get("namespace"),
		Key:       c.query.Get("key"),
		Caller:    c.query.Get("caller"),
		Operation: dsv.AuditOp(c.query.Get("operation")),
		Outcome:   c.query.Get("outcome"),
	}
	var sinceErr, untilErr error
	if c.query.Has("since") {
		f.Since, sinceErr = c.timeParam("since", parse.Past)
	}
	if c.query.Has("until") {
		f.Until, untilErr = c.timeParam("until", parse.Past)
	}
	return f, cmp.Or(sinceErr, untilErr)
}
