package api

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

const mediaText = "text/plain; charset=utf-8"

// Check is one named check of /readyz.
type Check struct {
	Name string
	OK   bool
	// Reason says why the check fails, or gives a warning if it passes. Anybody can read it, so it must name no secret.
	Reason string
}

var livezBody = []byte("ok\n")

// Livez is the handler of the liveness probe. It succeeds whenever the process responds, even on a sealed node.
func Livez(c *Call) error { return c.Send(http.StatusOK, mediaText, livezBody) }

// Readyz is the handler of the readiness probe. It lists the checks if one fails, or with ?verbose.
func Readyz(c *Call) error {
	query := c.R.URL.Query()
	need := query.Get("for")
	wellFormed := len(query["for"]) == 1 && (need == "read" || need == "write")
	if query.Has("for") && !wellFormed {
		return dsv.Invalid("for", "must be read or write, and given once")
	}
	var out bytes.Buffer
	ready := true
	for _, check := range c.Checks(need) {
		switch {
		case !check.OK:
			fmt.Fprintf(&out, "[-]%s failed: %s\n", check.Name, check.Reason)
			ready = false
		case check.Reason != "":
			fmt.Fprintf(&out, "[+]%s ok, but %s\n", check.Name, check.Reason)
		default:
			fmt.Fprintf(&out, "[+]%s ok\n", check.Name)
		}
	}
	if query.Has("verbose") && c.server.cfg.Findings != nil {
		writeFindings(&out, c.server.cfg.Findings())
	}
	if !ready {
		out.WriteString("not ready\n")
		return c.Send(http.StatusServiceUnavailable, mediaText, out.Bytes())
	}
	if !query.Has("verbose") {
		out.Reset()
	}
	out.WriteString("ok\n")
	return c.Send(http.StatusOK, mediaText, out.Bytes())
}

// writeFindings lists the findings that are not caused by another finding. It leaves out their texts, which can name
// namespaces and addresses, since the probe needs no token.
func writeFindings(out *bytes.Buffer, findings []dsv.Finding) {
	var last string
	for _, f := range findings {
		name := strings.TrimSpace(f.ID + " " + f.Subject)
		if f.CausedBy == "" && name != last {
			fmt.Fprintf(out, "[!]%s (%s, since %s): %s See %s\n",
				name, f.Severity, f.Since.UTC().Format(time.RFC3339), f.Next, f.Runbook)
		}
		last = name
	}
}

// Checks returns all checks of /readyz, the seal first. need is "", "read" or "write".
func (c *Call) Checks(need string) []Check {
	s := c.server
	gw, reason := s.cfg.State()
	checks := []Check{{Name: "seal", OK: gw != nil, Reason: reason}}
	if s.draining.Load() {
		checks = append(checks, Check{Name: "running", Reason: "the node is stopping"})
	}
	return append(checks, s.cfg.Checks(need)...)
}

// shouldReconnect reports whether a caller that gets e may do better on a new connection. A load balancer that passes
// TLS through chooses a node once per connection, so the caller would otherwise stay with a node that fails its probe.
// End-to-end clients choose their nodes themselves.
func (c *Call) shouldReconnect(e *dsv.Error) bool {
	endToEnd := e2e.PeerKey(c.R.TLS) != nil
	cannotServe := e.Kind == dsv.KindUnavailable || e.Kind == dsv.KindDiskFull
	if !cannotServe || endToEnd {
		return false
	}
	return slices.ContainsFunc(c.Checks("write"), func(check Check) bool { return !check.OK })
}
