package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// get is GET …/secrets/{key}.
func (c *call) get() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	f, err := c.coord.Get(c.ctx, c.session, c.path, o)
	if err != nil {
		return err
	}
	defer f.Value.Wipe()
	if err := c.hold(f.Value.Len()); err != nil {
		return err
	}
	c.setPosition(f.Position, f.Lag, isLocal(o))
	if wantsBytes(c.header("Accept")) {
		setFound(c.w.Header(), f)
		return c.bytes(http.StatusOK, mediaBytes, f.Value.Reveal())
	}
	c.w.Header()["Etag"] = etag(f.Version)
	b := dsv.AppendWithValue(nil, f, f.Value)
	defer clear(b)
	return c.bytes(http.StatusOK, mediaJSON, b)
}

// head is HEAD …/secrets/{key}.
func (c *call) head() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	f, err := c.coord.Head(c.ctx, c.session, c.path, o)
	if err != nil {
		return err
	}
	c.setPosition(f.Position, f.Lag, isLocal(o))
	setFound(c.w.Header(), f)
	return c.empty(http.StatusOK)
}

// history is GET …/secrets/{key}/versions.
func (c *call) history() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	h, err := c.coord.History(c.ctx, c.session, c.path, o)
	return c.replyAt(h, err, h.Position, 0, isLocal(o))
}

// shards is GET …/secrets/{key}/shards.
func (c *call) shards() error { return c.reply(c.coord.Shards(c.ctx, c.session, c.path)) }

// listOptions reads the parameters of a list. prefix is the name of one of them; it and after must be well-formed names.
func listOptions[T any](c *call, prefix string, parse func(string) (T, error)) (o dsv.ListOptions, err error) {
	v := c.query
	o = dsv.ListOptions{Prefix: v.Get(prefix), After: v.Get("after"), Limit: dsv.DefaultList}
	for _, name := range []string{prefix, "after"} {
		if _, err := parse(v.Get(name)); err != nil && v.Get(name) != "" {
			return o, dsv.Invalid(name, dsv.AsError(err).Detail)
		}
	}
	if v.Has("limit") {
		if o.Limit, err = strconv.Atoi(v.Get("limit")); err != nil || o.Limit < 1 || o.Limit > dsv.MaxList {
			return o, dsv.Invalid("limit", "must be a whole number from 1 to 1000")
		}
	}
	if o.Deleted, err = c.boolParam("deleted"); err == nil {
		o.Consistency, o.MinPosition, err = c.consistency()
	}
	return o, err
}

// namespaces is GET /v1/ns.
func (c *call) namespaces() error {
	o, err := listOptions(c, "below", dsv.ParseNamespace)
	if err != nil {
		return err
	}
	list, err := c.coord.Namespaces(c.ctx, c.session, o)
	return c.reply(list, cmp.Or(err, c.authenticate())) // it has waited for the log
}

// list is GET …/secrets.
func (c *call) list() error {
	o, err := listOptions(c, "prefix", dsv.ParseKey)
	if err != nil {
		return err
	}
	names, err := c.coord.List(c.ctx, c.session, c.path.NS, o)
	return c.replyAt(names, err, names.Position, names.Lag, o.Consistency == dsv.Local || o.MinPosition != nil)
}

func isLocal(o dsv.ReadOptions) bool { return o.Consistency == dsv.Local || o.MinPosition != nil }

// wantsBytes reports whether Accept names application/octet-stream, and not
// application/json before it.
func wantsBytes(accept string) bool {
	for part := range strings.SplitSeq(accept, ",") {
		t, _, _ := strings.Cut(part, ";")
		if t = strings.TrimSpace(t); t == mediaBytes || t == mediaJSON {
			return t == mediaBytes
		}
	}
	return false
}

// setFound puts into headers what a JSON body says of a version.
func setFound(h http.Header, f dsv.Found) {
	h["Etag"] = etag(f.Version)
	h["Dsv-Version"] = []string{strconv.FormatUint(f.Version, 10)}
	setHeader(h, "Dsv-Valid-From", f.ValidFrom.String())
	setHeader(h, "Dsv-Valid-To", f.ValidTo.String())
	setHeader(h, "Dsv-Requested-At", f.RequestedAt.String())
	setHeader(h, "Dsv-Author", f.Author)
	h["Dsv-Padded-Size"] = []string{strconv.Itoa(f.PaddedSize)}
	h["Dsv-State"] = []string{f.State}
	if f.NotFinal {
		h["Dsv-Not-Final"] = []string{"true"}
	}
	if f.FromHint {
		h["Dsv-From-Hint"] = []string{"true"}
	}
}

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
		c.s.memory.Release(c.caller, c.held)
		if c.held = 0; w.Flush() != nil || c.s.draining.Load() {
			return nil
		}
	}
}
