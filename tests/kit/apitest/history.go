package apitest

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/history"
)

func (c *Gateway) NamespaceHistory(_ context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.HistoryOptions) (dsv.NamespaceHistory, error) {
	err := c.enter("history")
	defer c.mu.Unlock()
	page := history.Page{Options: o}
	for _, secret := range c.secretsIn(s, ns) {
		page.Add(history.Changes(secret.Path.Key.String(), secret.Versions)...)
	}
	entries, next := page.Entries()
	return dsv.NamespaceHistory{Namespace: ns.String(), Entries: entries, Next: next, Position: c.position()}, err
}

func (c *Gateway) PlanRollback(_ context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.RollbackOptions) (dsv.RollbackPlan, error) {
	err := c.enter("rollback")
	defer c.mu.Unlock()
	steps := append([]dsv.RollbackStep{}, lists.FilterMap(c.secretsIn(s, ns), history.Rollback{At: o.At, Now: time.Now()}.Step)...)
	return dsv.RollbackPlan{Namespace: ns.String(), At: dsv.Time{Time: o.At}, Steps: steps, Position: c.position()}, err
}

func (c *Gateway) secretsIn(s *gateway.Session, ns dsv.Namespace) (all []history.Secret) {
	for p, list := range c.secrets {
		if p.NS == ns {
			all = append(all, history.Secret{
				Path:     p,
				Versions: lists.Map(list, func(v version) dsv.Version { return v.Version }),
				Allows:   func(verbs auth.Verb) bool { return s.Can(gateway.OnSecret(verbs, p)) },
			})
		}
	}
	return all
}
