package client

import (
	"context"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// ReviewAccess says who had which rights in a period, and who has used them. What it cannot know is no error, but
// appears in the Gaps of the result. The token needs the right observe, and for logins and uses the right audit for all
// namespaces. The call can take as long as AuditReads.
func (c *Client) ReviewAccess(ctx context.Context, query dsv.ReviewQuery) (r dsv.AccessReview, err error) {
	q := newReadCall("review", http.MethodGet, query.Target, "/v1/access/review")
	q.extraTime = auditScanTime
	q.mayOverlap = false
	q.param("target", query.Target)
	q.param("since", dsv.Time{Time: query.Since}.String())
	q.param("until", dsv.Time{Time: query.Until}.String())
	q.param("verb", strings.Join(query.Verbs, ","))
	q.param("layers", strings.Join(lists.Map(query.Layers, dsv.Namespace.String), ","))
	if query.WithoutUse {
		q.param("use", "false")
	}
	_, err = c.fetch(ctx, q, &r)
	return r, err
}
