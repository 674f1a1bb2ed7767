package query_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// oneMove is the state of a cluster in which one secret with one version has moved.
type oneMove query.Move

func (m oneMove) Into(dsv.AuditFilter) ([]query.Move, error) { return []query.Move{query.Move(m)}, nil }

func (m oneMove) Follow(_ dsv.Path, set dsv.ShareSet) (query.MovedVersion, bool) {
	return query.MovedVersion{Path: m.Now, Version: 1}, set == m.Copies[0].From
}

func TestAMoveIsNoUseOfItsSecret(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		original, copied := readOf("mover", "old", "K"), readOf("mover", "new", "K")
		copied.Set.Op = 2
		move := oneMove{From: original.Path, Now: copied.Path, Until: time.Now().UnixMicro()}
		move.Copies = []query.Copy{{By: original.Caller.ID, From: original.Set, To: copied.Set}}
		unknown := func(dsv.Path, dsv.ShareSet, uint64) (uint64, string) { return 0, "" }
		uses := func(fetches ...audit.Entry) (text string) {
			for _, e := range fetches {
				c.fetch(e)
			}
			q := query.New(query.Config{Cluster: c, Scope: c.scope, ClusterID: "c", K: 3, Keep: c.keep, Version: unknown, Moves: move})
			for _, u := range crypt.Must(q.Reads(ctx, dsv.AuditFilter{Namespace: "new"}, dsv.AuditBySecret)).Reads {
				text += fmt.Sprint(u.Namespace, ":", u.Key, " ", u.Count)
			}
			return text
		}
		same(t, "only the move", uses(original, original, copied), "")
		same(t, "a reader of the old name", uses(readOf("app", "old", "K")), "new:K 1")
		same(t, "the mover as a reader", uses(copied), "new:K 2")
	})
}
