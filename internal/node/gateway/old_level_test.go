package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/kit/core"
)

// tests/compat shows that such a cluster serves what an old release has stored.
func TestAnOldLevelTakesOnlyRevocationsUntilItIsRaised(t *testing.T) {
	for level := format.Level(format.First); level < format.OldestWritable; level++ {
		bubble(t, core.Options{Level: level, Partitions: 1}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[0]
			c.Token, _ = c.Grant("writer", auth.Read|auth.Create|auth.Update, "") // The lowest levels lack some verbs.
			_, reader := c.Grant("reader", auth.Read, "")
			time.Sleep(time.Second)
			set := func(s *auth.Setting) error {
				_, err := n.Gateway.Access.PutSetting(ctx, auth.ToAPISetting(c.Signed(s).GetSetting()))
				return err
			}
			newToken := crypt.Must(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Prefixes: []string{""}, Verbs: []string{"read"}}))

			_, writeErr := n.Put(path("K"), "v")
			_, loginErr := n.Gateway.Logins.Login(ctx, dsv.LoginRequest{})
			_, childErr := n.Gateway.Logins.CreateChild(ctx, n.Session(), dsv.ChildRequest{})
			for what, err := range map[string]error{
				"a write":     writeErr,
				"a PREPARE":   c.Begin("app", create("K", "v")).TryPrepareAt(1),
				"a login":     loginErr,
				"a child":     childErr,
				"a new token": set(newToken),
			} {
				if dsv.KindOf(err) != dsv.KindInvalid || !strings.Contains(fmt.Sprint(err), "run dsvctl log upgrade") {
					t.Errorf("%s at level %d: %v", what, level, err)
				}
			}
			_, err := get(n, dsv.ReadOptions{})
			kind(t, "a read", err, dsv.KindNotFound)
			c.Must(set(auth.Revocation(reader)))
			if n.Rep.Partitions.Tokens().Has(reader) {
				t.Errorf("the revoked token counts at level %d", level)
			}

			next := c.Config()
			next.Level = format.OldestWritable
			c.ActivateConfig(next, commitlog.Control, 0)
			time.Sleep(time.Second)
			put(t, n, "K", "v")
			c.Must(set(newToken))
		})
	}
}
