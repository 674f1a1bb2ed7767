package accesscmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// confirmedReview gets a review, and has two nodes compute its rights again, since one node could claim that all
// others agree. If only one address is configured, it is trusted.
func confirmedReview(ctx context.Context, a *cmdutil.App, c *client.Client, q dsv.ReviewQuery) (dsv.AccessReview, error) {
	r, err := c.ReviewAccess(ctx, q)
	addresses := slices.Compact(slices.Sorted(slices.Values(a.Settings.Addr)))
	if err != nil || len(addresses) < 2 {
		return r, err
	}
	q.Since, q.Until, q.WithoutUse = r.Since.Time, r.Until.Time, true
	// A node may give another's name, so it is the addresses that must be two.
	agreeing := 0
	for _, address := range addresses {
		again, err := reviewAt(ctx, a, address, q)
		if err != nil {
			continue
		}
		if !sameRights(r, again) {
			detail := fmt.Sprintf("%s and %s list different rights. If they do so again, one may be compromised", r.Node, again.Node)
			r.AddGap(dsv.ReviewGap{Kind: dsv.ReviewUnverified, Detail: detail})
			return r, nil
		}
		if agreeing++; agreeing == 2 {
			return r, nil
		}
	}
	r.AddGap(dsv.ReviewGap{Kind: dsv.ReviewUnverified, Detail: "no second node has confirmed these rights"})
	return r, ctx.Err()
}

func reviewAt(ctx context.Context, a *cmdutil.App, address string, q dsv.ReviewQuery) (dsv.AccessReview, error) {
	own := *a // dsvctl ui may run several reviews at once.
	own.Settings.Addr, own.Settings.NoRetry = []string{address}, true
	c, err := own.Client()
	if err != nil {
		return dsv.AccessReview{}, err
	}
	return c.ReviewAccess(ctx, q)
}

// sameRights compares two reviews of one period, without their uses and without what has happened since.
func sameRights(first, second dsv.AccessReview) bool {
	end := first.Until.Time
	texts := func(r dsv.AccessReview) []string {
		return lists.FilterMap(r.Rights, func(h dsv.HeldRight) (string, bool) {
			if !h.Until.Before(end) {
				h.Until, h.EndedBy = dsv.Time{}, ""
			}
			fields := []any{h.Kind, h.ID, h.Name, h.Verbs, h.Role, h.Rule, h.Layer, h.Claims, h.Reason, h.From, h.Until, h.GrantedBy, h.EndedBy}
			return fmt.Sprintf("%q", fields), h.From.Before(end)
		})
	}
	return slices.Equal(texts(first), texts(second))
}
