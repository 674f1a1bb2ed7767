package api

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// Proxies are the load balancers whose word for a client's address counts. Each is believed in one way only: one that
// passes TLS through cannot remove a client's X-Forwarded-For.
type Proxies struct {
	Protocol     []netip.Prefix // may begin a connection with a header of the PROXY protocol
	ForwardedFor []netip.Prefix // end TLS, and append their client to X-Forwarded-For
}

// isAmong reports whether a host is an address in one of the networks.
func isAmong(host string, networks []netip.Prefix) bool {
	if len(networks) == 0 {
		return false
	}
	ip, _ := netip.ParseAddr(host) // The zero address is in no network.
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(ip.Unmap().WithZone("")) })
}

// clientAddress returns the address of a request's client. It reads X-Forwarded-For from its end, for as long as each
// entry was added by a named proxy. All before that is the client's own claim.
func (p Proxies) clientAddress(r *http.Request) string {
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	if !isAmong(address, p.ForwardedFor) || e2e.PeerKey(r.TLS) != nil { // No proxy has seen an end-to-end request.
		return address
	}
	entries := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for _, entry := range slices.Backward(entries) {
		ip, ok := parseForwarded(strings.TrimSpace(entry))
		if !ok {
			break
		}
		address = ip.Unmap().WithZone("").String()
		if !isAmong(address, p.ForwardedFor) {
			break
		}
	}
	return address
}

// parseForwarded parses an entry of X-Forwarded-For, to which some proxies add the port.
func parseForwarded(entry string) (ip netip.Addr, ok bool) {
	if withPort, err := netip.ParseAddrPort(entry); err == nil {
		return withPort.Addr(), true
	}
	ip, err := netip.ParseAddr(strings.Trim(entry, "[]"))
	return ip, err == nil
}

// relayedAddr is the address of a client as a proxy tells it. Its network differs from that of any connection, so that
// it never passes for an address of this machine.
type relayedAddr struct{ net.Addr }

func (relayedAddr) Network() string { return "proxy" }

// RemoteAddr returns the client's address. For a connection from a named proxy, it waits for the first bytes. net/http
// calls it on the connection's own goroutine, before it reads.
func (c *clientConn) RemoteAddr() net.Addr {
	c.awaitProxyHeader()
	if c.relayed != nil {
		return relayedAddr{c.relayed}
	}
	return c.Metered.RemoteAddr()
}

func (c *clientConn) Read(b []byte) (int, error) {
	c.awaitProxyHeader()
	if len(c.readAhead) == 0 {
		return c.Metered.Read(b)
	}
	n := copy(b, c.readAhead)
	c.readAhead = c.readAhead[n:]
	return n, nil
}

func (c *clientConn) awaitProxyHeader() {
	if c.isFromProxy {
		c.proxyHeader.Do(c.readProxyHeader)
	}
}

// readProxyHeader makes the connection count for the client that its header names. A connection without a header stays
// the proxy's own, so that nodes can be told of a proxy before it sends any. One with a malformed header is closed.
func (c *clientConn) readProxyHeader() {
	const bufferSize = 256 // A header of version 1 must fit.
	_ = c.SetReadDeadline(time.Now().Add(readHeaderTimeout))
	buffered := bufio.NewReaderSize(c.Metered, bufferSize)
	header, err := proxyproto.Read(buffered)
	_ = c.SetReadDeadline(time.Time{})
	if err != nil && !errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		_ = c.Close()
		return
	}
	rest, _ := buffered.Peek(buffered.Buffered())
	c.readAhead = bytes.Clone(rest)
	if header == nil || header.Command.IsLocal() {
		return
	}
	source, _, isTCP := header.TCPAddrs()
	if !isTCP {
		return
	}
	c.relayed = source
	c.host = source.IP.String()
	if c.limiter.unauthenticated.Remove(c.Conn) {
		c.limiter.unauthenticated.Add(c.Conn, c.host, maxUnauthenticated)
	}
}
