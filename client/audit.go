package client

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
)

// A query of the audit log gets this much on top of the timeouts in Config. Use the context to wait less.
const (
	auditPageTime = 10 * time.Second // for members that do not answer
	auditScanTime = 5 * time.Minute  // to read all records
)

// AuditEvents returns one page of the audit log, the newest event first. after is empty, or the Next of the page
// before. limit 0 is the server's default. The token sees the namespaces in which it has the verb audit.
func (c *Client) AuditEvents(
	ctx context.Context, f dsv.AuditFilter, after string, limit int,
) (page dsv.AuditEvents, err error) {
	_, err = c.fetch(ctx, auditPage("events", f, after, limit), &page)
	return page, err
}

// AuditRecords returns up to limit records of each node, for an export. after is empty, or the Cursor of the last page
// that was stored. With the same filter, no record is left out and none comes twice.
func (c *Client) AuditRecords(
	ctx context.Context, f dsv.AuditFilter, after string, limit int,
) (page dsv.AuditRecords, err error) {
	_, err = c.fetch(ctx, auditPage("records", f, after, limit), &page)
	return page, err
}

// AuditReads sums up who has read which values. The filter may have no Operation and no Outcome. On a large log it can
// take minutes, whatever the timeouts in Config are.
func (c *Client) AuditReads(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) (r dsv.AuditReads, err error) {
	q := auditCall("reads", f, auditScanTime)
	q.param("by", string(by))
	_, err = c.fetch(ctx, q, &r)
	return r, err
}

// AuditVerify checks each node's records against the heads that the others keep. What it finds is in the Problems of
// each chain, and is no error. It needs the verb audit for all namespaces, and can take as long as AuditReads.
func (c *Client) AuditVerify(ctx context.Context) (chains dsv.AuditChains, err error) {
	_, err = c.fetch(ctx, auditCall("chains", dsv.AuditFilter{}, auditScanTime), &chains)
	return chains, err
}

func auditPage(route string, f dsv.AuditFilter, after string, limit int) *call {
	q := auditCall(route, f, auditPageTime)
	q.param("after", after)
	if limit != 0 {
		q.param("limit", strconv.Itoa(limit))
	}
	return q
}

func auditCall(route string, f dsv.AuditFilter, extraTime time.Duration) *call {
	q := reading("audit", http.MethodGet, f.Namespace, "/v1/audit/"+route)
	q.extraTime = extraTime
	q.overlaps = false
	q.param("namespace", f.Namespace)
	q.param("key", f.Key)
	q.param("caller", f.Caller)
	q.param("operation", string(f.Operation))
	q.param("outcome", f.Outcome)
	q.param("since", dsv.Time{Time: f.Since}.String())
	q.param("until", dsv.Time{Time: f.Until}.String())
	return q
}
