package survival

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/vaulttoken"
)

// The answers have each token's expiry, so a lost renewal shows even before the first expiry has come.
var renewalLines = []line{
	{
		name:  "renewals of child tokens",
		kinds: []string{"row rjn"},
		write: func(c *cell) {
			c.family()
			c.renewedChild("child", "parent")
			c.renewedChild("grandchild", "child")
		},
		read:  func(r *reader) { r.try("child", "grandchild") },
		shows: []string{"grandchild: reads one"},
		lost:  map[*event]loss{restore: childrenEnd, releaseRestore: childrenEnd},
	},
	{
		name: "the end of renewable children, by revocation or lapse",
		write: func(c *cell) {
			c.family()
			c.tokens["lapsed"] = c.vault("parent", "create", `{"period":"1s"}`)
			c.renewedChild("revoked", "parent")
			c.renewedChild("grandchild", "revoked")
			c.revoke("revoked")
		},
		read:  func(r *reader) { r.try("parent", "revoked", "grandchild", "lapsed") },
		shows: []string{"parent: reads one", "revoked: 401", "grandchild: 401", "lapsed: 401"},
	},
	{
		name: "renewed login tokens of a widened binding, [without a renewal during the event](../design/logins.md#new-stores)",
		write: func(c *cell) {
			c.put("K", "one")
			c.role()
			c.issuer()
			b := c.bindingOf(c.name)
			b.PeriodSeconds = int64(time.Hour.Seconds())
			b.ID = c.set(auth.BindingSetting(b))
			b.Revision = 1
			c.login("pass")
			b.Audiences = append(b.Audiences, "vault")
			c.set(auth.BindingSetting(b))
			c.vault("pass", "renew-self", "{}")
		},
		read:  func(r *reader) { r.try("pass") },
		shows: []string{"pass: reads one"},
		lost: map[*event]loss{
			crash: signersAreGone, newDisks: signersAreGone, newMembers: signersAreGone, storeMove: signersAreGone,
			restore: bindingsAreDeleted, releaseRestore: bindingsAreDeleted,
		},
	},
}

// renewedChild makes a child that soon lives by its renewal alone.
func (c *cell) renewedChild(name, parent string) {
	c.tokens[name] = c.vault(parent, "create", `{"ttl":"20s"}`)
	c.vault(name, "renew-self", `{"increment":"1h"}`)
}

// vault is [vaulttoken.Post] with one of the cell's tokens.
func (c *cell) vault(token, route, body string) dsv.Secret {
	as := c.clientOf(c.tokens[token], c.Endpoints()...)
	defer as.Close()
	text, err := vaulttoken.Post(c.ctx, as, route, body)
	c.ok(nil, err)
	return text
}
