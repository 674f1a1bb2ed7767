package rights

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestHistoryOfAccessBeginsWithItsLevel(t *testing.T) {
	bubble(t, core.Options{Level: format.History.Since() - 1}, func(t *testing.T, c cluster) {
		review := func(since time.Time) (r dsv.AccessReview, rights []dsv.HeldRight) {
			time.Sleep(time.Second)
			q := dsv.ReviewQuery{Target: "/", Since: since, WithoutUse: true}
			r, err := c.gateway.Gateway.Audit.ReviewAccess(t.Context(), c.gateway.Session(), q)
			c.Must(err)
			return r, slices.DeleteFunc(r.Rights, func(h dsv.HeldRight) bool { return h.Rule != "shop" })
		}
		start := time.Now()
		c.Grant("kept", auth.Read, "shop")
		_, revoked := c.Grant("revoked", auth.Read, "shop")
		if r, rights := review(start); r.Complete || len(rights) != 2 {
			t.Errorf("below the level: %+v", r)
		}

		next := c.Config()
		next.Level = format.History.Since()
		c.ActivateConfig(next, commitlog.Control)
		time.Sleep(time.Second)
		raised := time.Now()
		time.Sleep(time.Second)
		c.RevokeToken(revoked)
		r, rights := review(raised)
		if !r.Complete || !r.Verified || len(rights) != 2 || !rights[0].Until.IsZero() || !rights[1].Until.After(raised) {
			t.Errorf("since the level was raised: %+v", r)
		}
		if r, _ := review(start); r.Complete || !r.KnownSince.After(start) {
			t.Errorf("since before: %+v", r)
		}

		for i := range c.Config().Q.K {
			c.Cut(0, i+1)
		}
		if r, _ := review(raised); r.Verified {
			t.Errorf("verified by %v alone", r.Witnesses)
		}
	})
}
