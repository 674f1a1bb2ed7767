package client

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"time"
)

// knock measures how long a node takes to notice a connection: it opens one, closes its own side, and waits until the
// node closes the other. That includes the network and the queues at both ends, as a handshake does, but costs a busy
// node next to nothing. A client that does not connect to its nodes directly does not knock, and gets 0.
func (c *Client) knock(ctx context.Context, endpoint string) time.Duration {
	transport := c.ca.transport()
	req, err := http.NewRequest(http.MethodGet, endpoint, nil)
	if err != nil || c.cfg.HTTPClient != nil || usesProxy(transport, req) {
		return 0
	}
	address := net.JoinHostPort(req.URL.Hostname(), cmp.Or(req.URL.Port(), "443"))
	began := time.Now()
	conn, err := transport.DialContext(ctx, "tcp", address)
	if err != nil {
		return 0
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, conn, 1)
	}
	return time.Since(began)
}

func usesProxy(transport *http.Transport, req *http.Request) bool {
	if transport.Proxy == nil {
		return false
	}
	proxy, err := transport.Proxy(req)
	return proxy != nil || err != nil
}
