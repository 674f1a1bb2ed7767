package api

import (
	"crypto/tls"
	"github.com/dsvault/dsv/internal/limit"
	"log/slog"
	"net"
	"testing"
)

// A connection counts among those of strangers while no known caller's request is under way on it.
func TestGuest(t *testing.T) {
	conn, other := net.Pipe()
	defer other.Close()
	var strangers limit.Conns
	g := &guest{Metered: limit.Meter(conn, 0), crowd: &strangers}
	counts := func(want bool, when string) {
		t.Helper()
		if got := strangers.Leave(conn); got != want {
			t.Errorf("%s: %v", when, got)
		} else if got {
			strangers.Enter(conn, "", maxGuests)
		}
	}
	strangers.Enter(conn, "", maxGuests)
	g.enter()
	g.enter()
	counts(false, "two requests")
	g.leave()
	counts(false, "one request")
	g.leave()
	counts(true, "no request")
	g.enter()
	_ = g.Close()
	g.leave()
	counts(false, "closed")

	conn, third := net.Pipe()
	defer third.Close()
	strangers.Enter(conn, "", maxGuests)
	s := New(Config{Log: slog.New(slog.DiscardHandler), Other: map[string]func(*tls.Conn, func()){"x": func(_ *tls.Conn, known func()) {
		counts(true, "another protocol")
		known()
		counts(false, "another protocol, and known")
	}}})
	s.http.TLSNextProto["x"](nil, tls.Server(&guest{Metered: limit.Meter(conn, 0), crowd: &strangers}, nil), nil)
}
