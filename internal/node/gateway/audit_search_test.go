package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The API logs an internal error as the gateway returns it.
func TestErrorsOfSearchesLackTheirText(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		const pasted = "sk_pasted"
		n := c.Nodes[0]
		ns := core.Path(pasted, "K").NS
		unreached := &dsv.Position{Offset: 1 << 40}
		errs := map[string]error{}
		_, errs["list"] = n.Gateway.Secrets.List(ctx, n.Session(), ns, dsv.ListOptions{Prefix: pasted, Limit: 1, MinPosition: unreached})
		_, errs["history"] = n.Gateway.History.NamespaceHistory(ctx, n.Session(), ns, dsv.HistoryOptions{Limit: 1, MinPosition: unreached})
		_, errs["rollback"] = n.Gateway.History.PlanRollback(ctx, n.Session(), ns, dsv.RollbackOptions{After: pasted, MinPosition: unreached})
		_, errs["watch"] = n.Gateway.Watches.Watch(ctx, n.Session(), ns, pasted, unreached, time.Time{})
		for name, err := range errs {
			if err == nil || strings.Contains(err.Error(), pasted) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
