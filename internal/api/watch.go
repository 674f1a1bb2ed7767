package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
)

// watch is GET …/watch: server-sent events or, for a caller who accepts JSON, the next changes alone.
func (c *call) watch() error {
	o, err := listOptions(c, "prefix", dsv.ParseKey)
	if err != nil {
		return err
	}
	var from *dsv.Position
	if text := cmp.Or(c.r.Header.Get("Last-Event-Id"), c.query.Get("from")); text != "" {
		p, err := dsv.ParsePosition(text)
		if from = &p; err != nil {
			return dsv.Invalid("from", "is not PARTITION:OFFSET")
		}
	}
	for w := http.NewResponseController(c.w); ; c.restart() {
		got, err := c.coord.Changes(c.ctx, c.session, c.path.NS, o.Prefix, from)
		if err = cmp.Or(err, c.r.Context().Err(), c.open(), c.authenticate()); err != nil { // the token may have ended meanwhile
			return err
		}
		if from = &got.Position; c.r.Header.Get("Accept") == "application/json" {
			c.setPosition(got.Position, 0, false)
			return c.json(http.StatusOK, got)
		}
		c.begin(http.StatusOK).Set("Content-Type", "text/event-stream")
		_ = w.SetWriteDeadline(time.Now().Add(writeTimeout))
		for _, name := range got.Changes {
			b, _ := json.Marshal(name) // plain fields always encode
			fmt.Fprintf(c.w, "data: %s\n\n", b)
		}
		fmt.Fprintf(c.w, "id: %s\n\n", from) // after them: whoever has this id has them all
		c.s.memory.Give(c.caller, c.held)
		if c.held = 0; w.Flush() != nil || c.s.draining.Load() {
			return nil
		}
	}
}
