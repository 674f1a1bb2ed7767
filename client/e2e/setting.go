package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// PutSetting succeeds once all but k-1 members, and at least k, have applied a setting. One of those is honest, so the
// log has the setting. And any k members include one that has applied it.
func (s *session) PutSetting(ctx context.Context, setting dsv.Setting) (done dsv.SettingApplied, _ error) {
	if setting.Type == auth.TokenType && len(setting.Value) > 0 {
		return done, client.ErrNeedsGateway
	}
	body, _ := json.Marshal(setting) // Plain fields always encode.
	m := message{target: e2e.PathSettings, header: http.Header{"Content-Type": {"application/json"}}, body: body, id: rand.Text()}
	sent := false
	err := s.retry(ctx, func(c *cluster) error {
		sent = true
		members := c.ranked(c.Members)
		need := max(c.Q.K, len(members)-(c.Q.K-1))
		enoughApplied := func(got replies) bool { return lists.Count(got, (*reply).succeeded) >= need }
		got := s.gather(ctx, round{
			members:    members,
			initial:    1, // It appends the setting, so that the others need not.
			hedgeDelay: shortHedge,
			send:       func(_ int, to member) *reply { return s.send(ctx, to, m) },
			done:       func(got replies) bool { return got.refusal(c.Q.K) != nil },
			startGrace: enoughApplied,
			grace:      dialTimeout,
		})
		if !enoughApplied(got) {
			return cmp.Or(got.refusal(c.Q.K), error(tooFew(members, got, need)))
		}
		done.Missing = lists.Map(got.where((*reply).succeeded).notReplied(members), func(m member) dsv.NodeID { return m.name })
		slices.Sort(done.Missing)
		return nil
	})
	if sent && isTransient(err) {
		unknown := *dsv.AsError(err)
		unknown.Kind = dsv.KindUnknownOutcome
		return done, &unknown
	}
	return done, err
}
