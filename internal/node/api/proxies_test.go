package api

import (
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
)

func TestForwardedForCountsOnlyFromNamedProxies(t *testing.T) {
	p := Proxies{
		Protocol:     []netip.Prefix{netip.MustParsePrefix("10.1.0.0/24")},
		ForwardedFor: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")},
	}
	for _, tt := range []struct {
		name, peer string
		header     []string
		want       string
	}{
		{"a stranger", "192.0.2.9", []string{"198.51.100.1"}, "192.0.2.9"},
		{"a proxy that passes TLS through", "10.1.0.1", []string{"198.51.100.1"}, "10.1.0.1"},
		{"no header", "10.0.0.1", nil, "10.0.0.1"},
		{"one proxy", "10.0.0.1", []string{"192.0.2.9"}, "192.0.2.9"},
		{"a forged first entry", "10.0.0.1", []string{"198.51.100.1, 192.0.2.9"}, "192.0.2.9"},
		{"a forged proxy", "10.0.0.1", []string{"198.51.100.1, 10.0.0.2, 192.0.2.9"}, "192.0.2.9"},
		{"two proxies, and two lines", "10.0.0.1", []string{"198.51.100.1", "192.0.2.9,10.0.0.2"}, "192.0.2.9"},
		{"ports", "10.0.0.1", []string{"[2001:db8::1]:443, 10.0.0.2:80"}, "2001:db8::1"},
		{"a mapped address", "::ffff:10.0.0.1", []string{"::ffff:192.0.2.9"}, "192.0.2.9"},
		{"text in a zone", "10.0.0.1", []string{"fe80::1%<script>"}, "fe80::1"},
		{"no address", "10.0.0.1", []string{"198.51.100.1, unknown, 10.0.0.2"}, "10.0.0.2"},
	} {
		r := &http.Request{RemoteAddr: net.JoinHostPort(tt.peer, "1"), Header: http.Header{"X-Forwarded-For": tt.header}}
		if got := p.clientAddress(r); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// pipeFrom is a connection in memory with a remote address.
type pipeFrom struct {
	net.Conn
	host string
}

func (p pipeFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(p.host), Port: 1} }

func TestProxyProtocolCountsOnlyFromNamedProxies(t *testing.T) {
	const (
		version1  = "PROXY TCP4 192.0.2.9 10.0.0.9 1 8400\r\n"
		signature = "\r\n\r\n\x00\r\nQUIT\n"
		version2  = signature + "\x21\x11\x00\x0c\xc0\x00\x02\x09\x0a\x00\x00\x09\x00\x01\x20\xd0"
		probe     = signature + "\x20\x00\x00\x00"
		hello     = "\x16hello"
	)
	l := &connLimiter{proxies: []netip.Prefix{netip.MustParsePrefix("10.1.0.1/32")}}
	for _, tt := range []struct{ name, peer, sent, host, received string }{
		{"version 1", "10.1.0.1", version1 + hello, "192.0.2.9", hello},
		{"version 2", "10.1.0.1", version2 + hello, "192.0.2.9", hello},
		{"the proxy's probe", "10.1.0.1", probe + hello, "10.1.0.1", hello},
		{"no header", "10.1.0.1", hello, "10.1.0.1", hello},
		{"a second header", "10.1.0.1", version2 + version1, "192.0.2.9", version1},
		{"a malformed header", "10.1.0.1", "PROXY nonsense\r\n" + hello, "10.1.0.1", ""},
		{"a stranger", "10.1.0.2", version1 + hello, "10.1.0.2", version1 + hello},
	} {
		client, server := net.Pipe()
		go func() {
			_, _ = io.WriteString(client, tt.sent)
			_ = client.Close()
		}()
		conn := l.wrap(pipeFrom{server, tt.peer}).(*clientConn)
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		received, _ := io.ReadAll(conn)
		if host != tt.host || conn.host != tt.host || string(received) != tt.received {
			t.Errorf("%s: %q from %s, limited as %s", tt.name, received, host, conn.host)
		}
		_ = conn.Close()
	}
}
