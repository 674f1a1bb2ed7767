package api

import "github.com/dsvault/dsv"

// beginSpan begins the request's span, if traces are on and the request is sampled. Scrapes of /metrics are not traced,
// because they would only be noise.
func (c *Call) beginSpan() {
	if tracer := c.server.cfg.Tracer; tracer != nil && c.Route.Pattern != "/metrics" {
		c.span = tracer.Request(c.R.Header, c.Route.Method, c.Route.Pattern)
	}
}

func (c *Call) endSpan() {
	if c.span != nil {
		c.span.EndRequest(c.status, dsv.Code(c.W.Header().Get("Dsv-Code")))
	}
}
