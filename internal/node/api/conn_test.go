package api

import (
	"crypto/tls"
	"log/slog"
	"net"
	"testing"

	"github.com/dsvault/dsv/internal/base/limit"
)

// A connection counts as unauthenticated while no authenticated request runs on it.
func TestConnCountsAsUnauthenticated(t *testing.T) {
	conn, other := net.Pipe()
	defer other.Close()
	var set limit.Conns
	g := &clientConn{Metered: limit.Meter(conn, 0), unauthenticated: &set}
	counts := func(want bool, when string) {
		t.Helper()
		if got := set.Remove(conn); got != want {
			t.Errorf("%s: %v", when, got)
		} else if got {
			set.Add(conn, "", maxUnauthenticated)
		}
	}
	set.Add(conn, "", maxUnauthenticated)
	g.beginAuthenticated()
	g.beginAuthenticated()
	counts(false, "two requests")
	g.endAuthenticated()
	counts(false, "one request")
	g.endAuthenticated()
	counts(true, "no request")
	g.beginAuthenticated()
	_ = g.Close()
	g.endAuthenticated()
	counts(false, "closed")

	conn, third := net.Pipe()
	defer third.Close()
	set.Add(conn, "", maxUnauthenticated)
	s := New(Config{Log: slog.New(slog.DiscardHandler), OtherProtocols: map[string]func(*tls.Conn, func()){"x": func(_ *tls.Conn, markAuthenticated func()) {
		counts(true, "another protocol")
		markAuthenticated()
		counts(false, "another protocol, and known")
	}}})
	s.http.TLSNextProto["x"](nil, tls.Server(&clientConn{Metered: limit.Meter(conn, 0), unauthenticated: &set}, nil), nil)
}
