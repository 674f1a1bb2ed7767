package api

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
)

// json answers with v.
func (c *call) json(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.bytes(status, mediaJSON, b)
}

// reply answers with what the coordinator has returned.
func (c *call) reply(v any, err error) error {
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, v)
}

// replyAt is reply for an answer that stands on a place in the log: see setPosition.
func (c *call) replyAt(v any, err error, p dsv.Position, lag time.Duration, local bool) error {
	if err == nil {
		c.setPosition(p, lag, local)
	}
	return c.reply(v, err)
}

// empty answers without a body.
func (c *call) empty(status int) error {
	c.begin(status)
	c.w.WriteHeader(status)
	return nil
}

// bytes answers with b itself.
func (c *call) bytes(status int, contentType string, b []byte) error {
	h := c.begin(status)
	h.Set("Content-Type", contentType)
	h["Content-Length"] = []string{strconv.Itoa(len(b))}
	c.w.WriteHeader(status)
	_, _ = c.w.Write(b) // there is nobody to tell of a broken connection
	return nil
}

// begin sets what every answer has.
func (c *call) begin(status int) http.Header {
	c.status = status
	h := c.w.Header()
	h.Set("Cache-Control", "no-store")
	if h["Dsv-Code"] == nil { // a problem has set its own
		h.Set("Dsv-Code", "ok") // no login page has it
	}
	h["X-Request-Id"] = []string{c.id}
	return h
}

// setPosition sets DSV-Position and, for an answer from this node's own state,
// DSV-Lag.
func (c *call) setPosition(p dsv.Position, lag time.Duration, local bool) {
	h := c.w.Header()
	h["Dsv-Position"] = []string{p.String()}
	if local || lag > 0 {
		h["Dsv-Lag"] = []string{strconv.FormatInt(lag.Milliseconds(), 10)}
	}
}

func etag(version uint64) []string { return []string{`"` + strconv.FormatUint(version, 10) + `"`} }

// setHeader sets a header, unless its value is empty.
func setHeader(h http.Header, name, value string) {
	if value != "" {
		h[name] = []string{value}
	}
}
