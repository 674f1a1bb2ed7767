package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

const (
	// watchHedge is longer than a member waits for changes.
	watchHedge = 3 * time.Second
	// maxChanges is how many secrets a member names in one answer.
	maxChanges = 10_000
)

// watchResponse is one member's response to the watch of a namespace or of a tree. Its changes are only hints, since
// the member may lie.
type watchResponse struct {
	Changes []dsv.Name `json:"changes"`
	AsOf    dsv.Time   `json:"as_of"`
	Cursor  string     `json:"cursor"`

	position dsv.Position
	cursor   request.TreeCursor
}

func (s *session) watch(ctx context.Context, m message, ns dsv.Namespace, prefix string) (http.Header, []byte, error) {
	outOfScope := func(n dsv.Name) bool {
		_, err := dsv.ParseKey(n.Key)
		return err != nil || n.Namespace != "" || !strings.HasPrefix(n.Key, prefix)
	}
	all, err := s.pollChanges(ctx, m, ns, func(c *cluster, r *reply, h *watchResponse) bool {
		var err error
		h.position, err = dsv.ParsePosition(r.header.Get("Dsv-Position"))
		hasOffset := err == nil && h.position.Partition == c.partitionOf(ns) && h.AsOf.UnixMicro() > 0
		return hasOffset && !slices.ContainsFunc(h.Changes, outOfScope)
	})
	if err != nil {
		return nil, nil, err
	}
	lowest := slices.MinFunc(all, func(a, b watchResponse) int { return cmp.Compare(a.position.Offset, b.position.Offset) })
	earliest := slices.MinFunc(all, func(a, b watchResponse) int { return a.AsOf.Compare(b.AsOf.Time) })
	body, err := json.Marshal(dsv.Changes{Changes: joinChanges(all), AsOf: earliest.AsOf})
	return http.Header{"Dsv-Position": {lowest.position.String()}}, body, err
}

func (s *session) watchTree(ctx context.Context, m message, below string) (http.Header, []byte, error) {
	tree, err := auth.ParsePrefix(below)
	if err != nil {
		return nil, nil, err
	}
	outOfScope := func(n dsv.Name) bool {
		path, err := dsv.ParsePath(n.Namespace, n.Key)
		return err != nil || !tree.Covers(path.NS)
	}
	all, err := s.pollChanges(ctx, m, dsv.Namespace{}, func(c *cluster, _ *reply, h *watchResponse) bool {
		var err error
		h.cursor, err = request.ParseTreeCursor(h.Cursor, c.Partitions)
		return err == nil && h.cursor.AsOf > 0 && !slices.ContainsFunc(h.Changes, outOfScope)
	})
	if err != nil {
		return nil, nil, err
	}
	cursor := all[0].cursor
	for _, h := range all[1:] {
		cursor = cursor.Lowest(h.cursor)
	}
	body, err := json.Marshal(dsv.TreeChanges{Changes: joinChanges(all), Cursor: cursor.String()})
	return nil, body, err
}

// pollChanges returns the responses of k members, of which at least one is honest. accept parses the remaining fields
// of a response, and reports whether it is valid.
func (s *session) pollChanges(ctx context.Context, m message, ns dsv.Namespace, accept func(*cluster, *reply, *watchResponse) bool) (all []watchResponse, err error) {
	err = s.retry(ctx, func(c *cluster) error {
		all = nil
		members := c.holders(ns)
		got := s.gather(ctx, round{
			members:    members,
			initial:    c.Q.K,
			hedgeDelay: watchHedge,
			send:       func(_ int, to member) *reply { return s.send(ctx, to, m).requireConfig(c) },
			done: func(got replies) bool {
				var h watchResponse
				switch r := got[len(got)-1]; {
				case !r.succeeded():
				case h.read(r.parts[0]) && accept(c, r, &h):
					all = append(all, h)
				default:
					r.failure = errMalformed
				}
				return len(all) == c.Q.K || got.refusal(c.Q.K) != nil || got.showOtherConfig(c)
			},
		})
		if len(all) == c.Q.K {
			return nil
		}
		return cmp.Or(got.refusal(c.Q.K), error(tooFew(members, got, c.Q.K)))
	})
	return all, withRequestID(err, m.id)
}

func (h *watchResponse) read(body []byte) bool {
	const maxFields = 16 // of a change
	return bytes.Count(body, []byte(",")) <= maxFields*maxChanges && json.Unmarshal(body, h) == nil
}

// joinChanges returns each secret that any member has named, with the description that most of them have given.
func joinChanges(all []watchResponse) []dsv.Name {
	joined := []dsv.Name{}
	indexes := map[e2e.Name]int{}
	votes := map[dsv.Name]int{}
	for _, h := range all {
		for change := range lists.Set(h.Changes) {
			votes[change]++
		}
		for _, change := range h.Changes {
			name := e2e.Name{Namespace: change.Namespace, Key: change.Key}
			if i, known := indexes[name]; !known {
				indexes[name] = len(joined)
				joined = append(joined, change)
			} else if votes[change] > votes[joined[i]] {
				joined[i] = change
			}
		}
	}
	return joined
}
