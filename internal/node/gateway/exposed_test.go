package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAnExposedTokenIsAFindingWhileItIsValid(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		want := func(when string, remedies ...string) {
			t.Helper()
			var said []string
			for _, f := range n.Logins.Exposed() {
				said = append(said, f.Error())
			}
			for _, remedy := range remedies {
				if !strings.Contains(strings.Join(said, "\n"), remedy) {
					t.Errorf("%s, %q lacks %q", when, said, remedy)
				}
			}
			if len(said) != len(remedies) {
				t.Errorf("%s, the findings are %q", when, said)
			}
		}
		token, id := c.GrantEndToEnd("pay", auth.Read, "")
		n.Applied(commitlog.Control, c.AppendBarrier(commitlog.Control))
		chain, secret, err := c.Signer(token).Child("", auth.Link{ExpiresMicros: time.Now().Add(time.Minute).UnixMicro()})
		c.Must(err)

		guess := auth.NewToken()
		guess.ID = id
		_, _ = n.Gateway.Auth.Authenticate(ctx, guess.EndToEndText())
		want("after a wrong secret")

		_, _ = n.Gateway.Auth.Authenticate(ctx, token)
		_, _ = n.Gateway.Auth.Authenticate(ctx, token)
		_, _ = n.Gateway.Logins.LookupToken(ctx, n.Session(), dsv.TokenRef{Token: chain.EndToEndText(secret)})
		n.Stop()
		n.Start()
		n.Ready()
		want("after a restart", "token revoke "+id, "--accessor "+chain.Accessor().String())

		c.ExchangeInfo(3)
		for _, each := range c.Nodes {
			each.Wipe()
			each.Start()
			each.Ready()
			c.ExchangeInfo(3)
		}
		want("after new disks for all", string(n.ID)+" has seen", "token revoke "+id)

		time.Sleep(time.Minute)
		want("after the child's end", "token revoke "+id)
		c.RevokeToken(id)
		n.Applied(commitlog.Control, c.AppendBarrier(commitlog.Control))
		want("after the revocation")

		time.Sleep(20 * time.Second)
		n.View(func(tx store.Txn) error {
			return store.Scan(tx, []byte(state.ExposureRows), func(row store.Row) error {
				t.Errorf("a row is left: %s", row.Value)
				return nil
			})
		})
	})
}
