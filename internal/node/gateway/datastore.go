package gateway

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// ListTokens returns one page of the tokens that are not revoked and match a query, without their text.
func (a *AccessAdmin) ListTokens(ctx context.Context, s *Session, q dsv.TokenQuery) (dsv.TokenPage, error) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Detail: "tokens"})
	if err := a.authorizeAndReserve(s, 0); err != nil {
		return dsv.TokenPage{}, err
	}
	query, err := parseTokenQuery(q, time.Now())
	if err != nil {
		return dsv.TokenPage{}, err
	}
	query.Unindexed = !a.settings.Cache().Indexed()
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	found, err := replica.Read(a.db, func(tx store.Txn) (datastore.Result[*metapb.Token], error) {
		return control.Tokens().Find(datastore.Cancelable(ctx, tx), query)
	})
	if err != nil {
		return dsv.TokenPage{}, err
	}

	page := dsv.TokenPage{Tokens: []dsv.Token{}}
	for _, t := range found.Items {
		if err := s.Charge(4 * proto.Size(t)); err != nil {
			return dsv.TokenPage{}, err
		}
		token := auth.Describe(t)
		token.DeletedRoles = a.partitions.Tokens().Policy().DeletedRoles(auth.TokenRoles(t))
		page.Tokens = append(page.Tokens, token)
	}
	if found.More {
		page.Next = page.Tokens[len(page.Tokens)-1].ID
	}
	if q.Count {
		page.Total = &found.Total
	}
	return page, nil
}

func parseTokenQuery(q dsv.TokenQuery, now time.Time) (datastore.Query, error) {
	query := datastore.Query{After: q.After, Limit: cmp.Or(q.Limit, dsv.MaxTokenPage), Count: q.Count}
	if q.Limit < 0 || q.Limit > dsv.MaxTokenPage {
		return query, dsv.Invalid("limit", fmt.Sprintf("must be a whole number from 1 to %d", dsv.MaxTokenPage))
	}
	for _, text := range q.Where {
		condition, err := control.Tokens().ParseCondition(text, now)
		if err != nil {
			return query, err
		}
		// A misspelt verb would match nothing, and so look like proof that no token has the right.
		if condition.Field == "verb" && condition.Op != datastore.HasPrefix {
			if _, err := auth.ParseVerbs(condition.Values); err != nil {
				return query, dsv.Invalid("where", dsv.AsError(err).Detail)
			}
		}
		query.Where = append(query.Where, condition)
	}
	return query, nil
}

// VerifyStore makes this node reload its settings now. Pass 0 as reload at first. If the reload takes longer than a
// request may, the report is not Done: call again with the report's Reload.
func (a *AccessAdmin) VerifyStore(ctx context.Context, s *Session, reload uint64) (dsv.StoreReport, error) {
	if err := s.Authorize(OnCluster()); err != nil {
		return dsv.StoreReport{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	ctx, stop := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer stop()
	return a.settings.VerifyStore(ctx, reload)
}
