package client

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/dsvault/dsv"
)

// ListTokens lists all tokens, without their text.
func (c *Client) ListTokens(ctx context.Context) ([]dsv.Token, error) { return c.FindTokens(ctx) }

// FindTokens lists the tokens that meet all conditions. [dsv.TokenQuery] has examples.
func (c *Client) FindTokens(ctx context.Context, where ...string) ([]dsv.Token, error) {
	all := []dsv.Token{}
	query := dsv.TokenQuery{Where: where}
	for {
		page, err := c.QueryTokens(ctx, query)
		all = append(all, page.Tokens...)
		if err != nil || page.Next <= query.After {
			return all, err
		}
		query.After = page.Next
	}
}

// QueryTokens returns one page of tokens.
func (c *Client) QueryTokens(ctx context.Context, query dsv.TokenQuery) (page dsv.TokenPage, err error) {
	if slices.Contains(query.Where, "") {
		return page, dsv.Invalid("where", "is empty")
	}
	q := newListCall("tokens", "/v1/tokens", "", &dsv.ListOptions{After: query.After, Limit: query.Limit})
	for _, condition := range query.Where {
		q.param("where", condition)
	}
	q.flag("count", query.Count)
	_, err = c.fetch(ctx, q, &page)
	return page, err
}

// VerifyStore makes one node compare the settings in its memory with those in its store, and waits for the report. The
// client should have the address of that node alone. The error is KindConflict if the store is damaged.
func (c *Client) VerifyStore(ctx context.Context) (report dsv.StoreReport, err error) {
	for !report.Done && err == nil {
		q := newReadCall("store verify", http.MethodPost, "", "/v1/store/verify")
		if report.Reload > 0 {
			q.param("reload", strconv.FormatUint(report.Reload, 10))
		}
		_, err = c.fetch(ctx, q, &report)
		if err == nil && report.Reload == 0 {
			err = dsv.E(dsv.KindInternal, dsv.CodeInternal, "the answer is not the report of a reload")
		}
	}
	return report, err
}
