package survival

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

var exposureIsInNoBackup = loss{
	page: "operate/protect.md", admits: "A restore forgets the warning",
	told: "Do not keep an end-to-end token that a node has seen",
	ask:  func(c *cell) string { return c.InitOutput() },
}

var exposedLines = []line{{
	name:  "warnings of end-to-end tokens that a gateway has seen",
	kinds: []string{"row rje"},
	write: func(c *cell) {
		c.protect()
		request := c.reads()
		request.EndToEnd = true
		token := c.issue(request)
		c.memo = token.ID
		for _, endpoint := range c.Endpoints() {
			careless := c.clientOf(token.Text(), endpoint)
			c.must(c.within(waitTimeout, func() error {
				if _, err := careless.Get(c.ctx, c.path("K"), nil); dsv.CodeOf(err) != dsv.CodeAdministration {
					return err
				}
				return nil
			}))
			careless.Close()
		}
	},
	read: func(r *reader) {
		status, err := r.api().Status(r.ctx)
		warns := func(f dsv.Finding) bool { return f.ID == "credential-exposed" && strings.Contains(f.Text, r.memo) }
		r.note("status warns", slices.ContainsFunc(status.Findings, warns), err)
	},
	shows: []string{"status warns: true"},
	lost:  map[*event]loss{restore: exposureIsInNoBackup, releaseRestore: exposureIsInNoBackup},
}}
