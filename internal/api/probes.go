package api

import (
	"bytes"
	_ "embed"
	"fmt"
	"net/http"
)

//go:embed openapi.json
var openapi []byte

// fixed handles a route whose answer is always the same, sealed or not: /livez tells only that the process answers.
func fixed(contentType string, body []byte) func(*call) error {
	return func(c *call) error { return c.bytes(http.StatusOK, contentType, body) }
}

// readyz tells whether the node serves: all named checks, the seal first.
func (c *call) readyz() error {
	ready := true
	var out bytes.Buffer
	for _, k := range c.checks() {
		switch {
		case !k.OK:
			fmt.Fprintf(&out, "[-]%s failed: %s\n", k.Name, k.Reason)
			ready = false
		case k.Reason != "":
			fmt.Fprintf(&out, "[+]%s ok, but %s\n", k.Name, k.Reason)
		default:
			fmt.Fprintf(&out, "[+]%s ok\n", k.Name)
		}
	}
	if !ready {
		return c.bytes(http.StatusServiceUnavailable, mediaText, append(out.Bytes(), "not ready\n"...))
	}
	if !c.r.URL.Query().Has("verbose") {
		out.Reset()
	}
	return c.bytes(http.StatusOK, mediaText, append(out.Bytes(), "ok\n"...))
}

func (c *call) checks() []Check {
	coord, reason := c.s.cfg.State()
	checks := []Check{{Name: "seal", OK: coord != nil, Reason: reason}}
	if c.s.draining.Load() {
		checks = append(checks, Check{Name: "running", Reason: "the node is stopping"})
	}
	return append(checks, c.s.cfg.Checks()...)
}

// showMetrics is GET /metrics, in Prometheus' text form.
func (c *call) showMetrics() error {
	c.begin(http.StatusOK)
	c.s.metrics.ServeHTTP(c.w, c.r)
	return nil
}
