package ui

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/console"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
)

func ask(c *api.Call) error {
	body, err := c.ReadBody(console.MaxQuestion, "the question")
	if err != nil {
		return err
	}
	defer body.Wipe()
	answer, err := console.Ask(c.ExtendDeadline(gateway.AuditTimeout), cluster{c}, c.Param("name"), body.Reveal())
	if err != nil {
		return err
	}
	text, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	return c.Send(http.StatusOK, "application/json", text)
}

// cluster is the [console.Cluster] of one request.
type cluster struct{ *api.Call }

// step is [api.Call.Step] for a call with a result.
func step[T any](c cluster, scan bool, call func() (T, error)) (result T, _ error) {
	err := c.Step(scan, func() (err error) {
		result, err = call()
		return err
	})
	return result, err
}

func (c cluster) WhoAmI(context.Context) (dsv.Identity, error) { return c.Session.Identity(), nil }

func (c cluster) AuditEvents(ctx context.Context, f dsv.AuditFilter, after string, limit int) (dsv.AuditEvents, error) {
	return step(c, false, func() (dsv.AuditEvents, error) {
		return c.Gateway.Audit.AuditEvents(ctx, c.Session, f, after, limit)
	})
}

func (c cluster) AuditReads(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) (dsv.AuditReads, error) {
	return step(c, false, func() (dsv.AuditReads, error) { return c.Gateway.Audit.AuditReads(ctx, c.Session, f, by) })
}

func (c cluster) ReviewAccess(ctx context.Context, q dsv.ReviewQuery) (dsv.AccessReview, error) {
	return step(c, false, func() (dsv.AccessReview, error) { return c.Gateway.Audit.ReviewAccess(ctx, c.Session, q) })
}

func (c cluster) Scan(ctx context.Context, path dsv.Path, version uint64) (dsv.Found, error) {
	return step(c, true, func() (dsv.Found, error) {
		return c.Gateway.Secrets.Get(ctx, c.Session, path, dsv.ReadOptions{Version: version})
	})
}

func (c cluster) FindTokens(ctx context.Context, where ...string) ([]dsv.Token, error) {
	return step(c, false, func() (all []dsv.Token, _ error) {
		for query := (dsv.TokenQuery{Where: where}); ; {
			page, err := c.Gateway.Access.ListTokens(ctx, c.Session, query)
			all = append(all, page.Tokens...)
			if err != nil || page.Next == "" {
				return all, err
			}
			query.After = page.Next
		}
	})
}

func (c cluster) Policy(ctx context.Context) (dsv.Policy, error) {
	return step(c, false, func() (all dsv.Policy, _ error) {
		for after := ""; ; {
			page, next, err := c.Gateway.Access.ListPolicy(ctx, c.Session, after)
			all.Roles = append(all.Roles, page.Roles...)
			all.Issuers = append(all.Issuers, page.Issuers...)
			all.Bindings = append(all.Bindings, page.Bindings...)
			if err != nil || next == "" {
				return all, err
			}
			after = next
		}
	})
}
