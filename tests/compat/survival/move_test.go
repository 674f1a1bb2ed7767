package survival

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

var moveLines = []line{
	{
		name: "moved secrets, under [at least one name](secrets.md#moves-and-backups)",
		write: func(c *cell) {
			c.ok(c.api().Put(c.ctx, c.station(0), secret("one"), nil))
			c.ok(nil, c.moveOn())
		},
		during: func(c *cell) { _ = c.moveOn() }, // The event may interrupt a move, and the next call takes it up.
		read: func(r *reader) {
			for n := r.counter.tried + 1; n > 0; n-- {
				found, err := r.api().Get(r.ctx, r.station(n), nil)
				if err == nil || dsv.KindOf(err) == dsv.KindUnavailable {
					r.note("K", "reads "+string(found.Value.Reveal()), err)
					return
				}
			}
			r.note("K", "has no name", nil)
		},
		shows: []string{"K: reads one"},
	},
}

// station returns the name of the cell's secret after n moves. Each has its own namespace, so partitions differ.
func (c *cell) station(n int) dsv.Path {
	p, err := dsv.ParsePath(fmt.Sprintf("%s/%d", c.name, n), "K")
	c.must(err)
	return p
}

// moveOn moves the cell's secret to its next name.
func (c *cell) moveOn() error {
	me, err := c.api().WhoAmI(c.ctx)
	if err != nil {
		return err
	}
	n := c.counter.tried
	m := transfer.Move{Client: c.api(), Rights: auth.CallerWith(me.Rules), From: c.station(n), To: c.station(n + 1), Note: func(string, ...any) {}}
	if err := m.Plan(c.ctx); err != nil {
		return err
	}
	if err := m.Run(c.ctx); err != nil {
		return err
	}
	c.counter.tried++
	return nil
}
