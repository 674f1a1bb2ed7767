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
	return c.bytes(status, jsonType, b)
}

// empty answers without a body.
func (c *call) empty(status int) error {
	c.begin(status)
	c.w.WriteHeader(status)
	return nil
}

// bytes answers with b itself.
func (c *call) bytes(status int, contentType []string, b []byte) error {
	h := c.begin(status)
	h["Content-Type"] = contentType
	h["Content-Length"] = []string{strconv.Itoa(len(b))}
	c.w.WriteHeader(status)
	_, _ = c.w.Write(b) // there is nobody to tell of a broken connection
	return nil
}

// begin sets what every answer has.
func (c *call) begin(status int) http.Header {
	c.status = status
	h := c.w.Header()
	h["Cache-Control"] = noStore
	h["Dsv-Code"] = codeOK // no login page has it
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

func setTime(h http.Header, name string, t dsv.Time) {
	if !t.IsZero() {
		h[name] = []string{t.String()}
	}
}
