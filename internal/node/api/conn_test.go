package api

import (
	"crypto/tls"
	"log/slog"
	"net"
	"testing"

	"github.com/dsvault/dsv/internal/base/limit"
)

// A connection counts as unauthenticated until its first authenticated request, and as idle between two.
func TestConnCountsAsUnauthenticatedOrIdle(t *testing.T) {
	conn, other := net.Pipe()
	defer other.Close()
	var limiter connLimiter
	set := &limiter.unauthenticated
	g := &clientConn{Metered: limit.Meter(conn, 0), limiter: &limiter}
	counts := func(want *limit.Conns, when string) {
		t.Helper()
		for _, each := range []*limit.Conns{set, &limiter.idle} {
			if got := each.Remove(conn); got != (each == want) {
				t.Errorf("%s: it is counted wrongly", when)
			} else if got {
				each.Add(conn, "", 1)
			}
		}
	}
	set.Add(conn, "", maxUnauthenticated)
	g.beginAuthenticated()
	g.beginAuthenticated()
	counts(nil, "two requests")
	g.endAuthenticated()
	counts(nil, "one request")
	g.endAuthenticated()
	counts(&limiter.idle, "no request")
	g.beginAuthenticated()
	_ = g.Close()
	g.endAuthenticated()
	counts(nil, "closed")

	conn, third := net.Pipe()
	defer third.Close()
	set.Add(conn, "", maxUnauthenticated)
	s := New(Config{Log: slog.New(slog.DiscardHandler), OtherProtocols: map[string]func(*tls.Conn, func()){"x": func(_ *tls.Conn, markAuthenticated func()) {
		counts(set, "another protocol")
		markAuthenticated()
		counts(nil, "another protocol, and known")
	}}})
	s.http.TLSNextProto["x"](nil, tls.Server(&clientConn{Metered: limit.Meter(conn, 0), limiter: &limiter}, nil), nil)
}
