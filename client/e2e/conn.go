package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

const (
	dialTimeout     = 2 * time.Second // for TCP, while another address remains to be tried
	maxHeaderSize   = 16 << 10        // in bytes
	maxResponseSize = 64 << 20
)

// conn is a connection to a peer that has proved that it has a key. It carries one request at a time. An http.Transport
// cannot be used, because it chooses connections by address and not by key.
type conn struct {
	tls     *tls.Conn
	key     string
	limited io.LimitedReader
	in      *bufio.Reader
	out     *bufio.Writer
	used    time.Time
}

// dial connects to an address. Only TCP is bounded by limit. The handshake has all the time of ctx, since a new one
// would only add to the load of a busy member.
func (s *session) dial(ctx context.Context, address string, limit time.Duration) (*conn, error) {
	dialCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	raw, err := s.transport.Dial(dialCtx, "tcp", address)
	if err != nil {
		return nil, err
	}
	conf := s.tls.Clone()
	conf.ServerName, _, _ = net.SplitHostPort(address) // A proxy may route by it.
	c := &conn{tls: tls.Client(raw, conf)}
	if err := c.tls.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("TLS with %s: %w", address, err)
	}
	c.key = string(e2e.PeerKey(new(c.tls.ConnectionState())))
	c.limited.R = c.tls
	c.in = bufio.NewReader(&c.limited)
	c.out = bufio.NewWriter(c.tls)
	return c, nil
}

// close closes the connection without waiting for the peer, which may never read.
func (c *conn) close() { c.tls.NetConn().Close() }

// exchange sends a request and reads the whole response. After an error the connection is closed.
func (c *conn) exchange(req *http.Request, deadline time.Time) (resp *http.Response, err error) {
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if err := c.tls.SetDeadline(deadline); err != nil {
		return nil, err
	}
	// The response is read even if sending fails, since a member may refuse a request before it has read the body.
	writeErr := req.Write(c.out)
	flushErr := c.out.Flush()
	sendErr := cmp.Or(writeErr, flushErr)
	c.limited.N = maxHeaderSize
	if resp, err = http.ReadResponse(c.in, req); err != nil {
		return nil, cmp.Or(sendErr, err)
	}
	if resp.ContentLength < 0 || resp.ContentLength > maxResponseSize {
		return nil, errors.New("its answer has no length, or more than 64 MiB")
	}
	c.limited.N = resp.ContentLength
	body, err := dsv.ReadSecret(resp.Body, int(resp.ContentLength))
	resp.Body = bufferedBody{bytes.NewBuffer(body.Reveal())}
	resp.Close = resp.Close || sendErr != nil
	return resp, err
}

// bufferedBody is a response body whose bytes can be taken without a copy.
type bufferedBody struct{ *bytes.Buffer }

func (bufferedBody) Close() error { return nil }

// bodyOf returns the body of a response. Transport.Wrap may have replaced the bufferedBody.
func bodyOf(resp *http.Response) ([]byte, error) {
	defer resp.Body.Close()
	if buffered, ok := resp.Body.(bufferedBody); ok {
		return buffered.Bytes(), nil
	}
	body, err := dsv.ReadSecret(resp.Body, maxResponseSize)
	return body.Reveal(), err
}
