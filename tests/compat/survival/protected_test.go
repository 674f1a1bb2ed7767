package survival

import (
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
)

var protectedLines = []line{
	{
		name:  "protected prefixes",
		kinds: []string{"setting claim"},
		write: func(c *cell) {
			c.put("K", "one")
			c.protect()
		},
		read:  func(r *reader) { r.get("secrets/K", "secrets") },
		shows: []string{"secrets/K: 403 protected", "secrets: 403 protected"},
	},
	{
		name: "end-to-end tokens and their values (new members and a restore need [a new fingerprint](../operate/protect.md#when-the-fingerprint-changes))",
		write: func(c *cell) {
			request := c.reads()
			request.Verbs = []string{"read", "create", "update"}
			request.EndToEnd = true
			token := c.issue(request)
			c.tokens["end-to-end"] = token.EndToEndText()
			c.tokens["at a gateway"] = token.Text()
			c.protect()
			direct := c.endToEnd(c.Endpoints()...)
			defer direct.Close()
			c.ok(direct.Put(c.ctx, c.path("K"), secret("one"), nil))
		},
		read: func(r *reader) {
			direct := r.endToEnd(r.Endpoint(r.node))
			defer direct.Close()
			found, err := direct.Get(r.ctx, r.path("K"), nil)
			r.note("end to end", "reads "+string(found.Value.Reveal()), err)
			r.try("at a gateway")
		},
		shows: []string{"end to end: reads one", "at a gateway is: 403"},
	},
}

func (c *cell) protect() { c.operate("protect", c.name) }

// endToEnd returns a client with the newest fingerprint, which the caller closes.
func (c *cell) endToEnd(endpoints ...string) *client.Client {
	fingerprint, err := c.Fingerprint()
	c.must(err)
	direct, err := e2e.New(client.Config{Token: c.tokens["end-to-end"], Fingerprint: fingerprint, Endpoints: endpoints})
	c.must(err)
	return direct
}
