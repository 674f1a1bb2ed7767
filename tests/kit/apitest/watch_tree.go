package apitest

import (
	"context"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// WatchTree has the offset of the one partition as its cursor.
func (c *Gateway) WatchTree(_ context.Context, s *gateway.Session, below, cursor string) (dsv.TreeChanges, error) {
	tree, _ := auth.ParsePrefix(below) // The route has checked it.
	if err := s.Authorize(gateway.Access{Scope: gateway.ScopeTree, Verbs: auth.Watch, Tree: tree}); err != nil {
		return dsv.TreeChanges{}, err
	}
	since, _ := strconv.ParseInt(cursor, 10, 64)
	if cursor != "" {
		time.Sleep(50 * time.Millisecond)
	}
	err := c.enter("watch")
	defer c.mu.Unlock()
	out := dsv.TreeChanges{Changes: []dsv.Name{}, Cursor: strconv.FormatInt(c.position().Offset, 10)}
	for p, at := range c.changed {
		if list := c.secrets[p]; cursor != "" && tree.Covers(p.NS) && at > since {
			name := dsv.Name{Namespace: p.NS.String(), Key: p.Key.String(), Version: uint64(len(list)), Deleted: !live(list)}
			out.Changes = append(out.Changes, name)
		}
	}
	return out, err
}
