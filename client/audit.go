package client

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
)

// A query of the audit log gets this much time on top of the timeouts in Config. Use the context to wait less.
const (
	auditPageTime = 10 * time.Second // to wait for members that do not answer
	auditScanTime = 5 * time.Minute  // to read all audit records
)

// AuditEvents returns one page of the audit log, the newest event first. after is empty, or the Next of the previous
// page. A limit of 0 selects the server's default. The result covers the namespaces in which the token has the right
// audit.
func (c *Client) AuditEvents(
	ctx context.Context, f dsv.AuditFilter, after string, limit int,
) (page dsv.AuditEvents, err error) {
	_, err = c.fetch(ctx, auditPage("events", f, after, limit), &page)
	return page, err
}

// AuditRecords returns up to limit audit records of each node, for an export. after is empty, or the Cursor of the last
// page that the caller has stored. As long as the filter stays the same, each record is returned exactly once.
func (c *Client) AuditRecords(
	ctx context.Context, f dsv.AuditFilter, after string, limit int,
) (page dsv.AuditRecords, err error) {
	_, err = c.fetch(ctx, auditPage("records", f, after, limit), &page)
	return page, err
}

// AuditReads sums up who has read which values. The filter must not have an Operation or an Outcome. On a large audit
// log the call can take minutes, regardless of the timeouts in Config.
func (c *Client) AuditReads(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) (r dsv.AuditReads, err error) {
	q := auditCall("reads", f, auditScanTime)
	q.param("by", string(by))
	_, err = c.fetch(ctx, q, &r)
	return r, err
}

// AuditReaders says who still uses an old version of a secret, or of the secrets in and below a namespace. The filter
// may have only Namespace, Key and Since. The call can take as long as AuditReads.
func (c *Client) AuditReaders(ctx context.Context, f dsv.AuditFilter) (r dsv.AuditReaders, err error) {
	_, err = c.fetch(ctx, auditCall("readers", f, auditScanTime), &r)
	return r, err
}

// AuditVerify checks each node's audit records against the signed hashes (heads) that the other nodes keep of them. A
// mismatch is not an error, but appears in the Problems of that node's chain. The token needs the right audit for all
// namespaces. The call can take as long as AuditReads.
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
	q := newReadCall("audit", http.MethodGet, f.Namespace, "/v1/audit/"+route)
	q.extraTime = extraTime
	q.mayOverlap = false
	q.param("namespace", f.Namespace)
	q.param("key", f.Key)
	q.param("caller", f.Caller)
	q.param("operation", string(f.Operation))
	q.param("outcome", f.Outcome)
	q.param("since", dsv.Time{Time: f.Since}.String())
	q.param("until", dsv.Time{Time: f.Until}.String())
	return q
}
