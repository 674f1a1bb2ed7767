package client

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
)

// command sends a request on a connection of its own, with a signature that counts there only.
func (c *Client) command(ctx context.Context, q *call, sign func(connection []byte) string) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	endpoint := c.endpoints[0]
	conf := c.trust.transport().TLSClientConfig.Clone()
	conf.NextProtos = []string{"http/1.1"}
	conn, err := (&tls.Dialer{Config: conf}).DialContext(ctx, "tcp", strings.TrimPrefix(endpoint, "https://"))
	if err != nil {
		return unreachable(q, endpoint, false, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	state := conn.(*tls.Conn).ConnectionState()
	exported, err := state.ExportKeyingMaterial(dsv.CommandExporter, nil, 32)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, q.method, endpoint+q.url, bytes.NewReader(q.body))
	if err != nil {
		return err
	}
	req.Header = q.header
	req.Header["Dsv-Signature"] = []string{sign(exported)}
	var resp *http.Response
	if err = req.Write(conn); err == nil {
		resp, err = http.ReadResponse(bufio.NewReader(conn), req)
	}
	if err != nil {
		return unreachable(q, endpoint, true, err)
	}
	defer resp.Body.Close()
	b, err := readAll(resp)
	if err != nil {
		return unreachable(q, endpoint, true, err)
	}
	if resp.StatusCode/100 != 2 {
		return refused(q, endpoint, resp, b)
	}
	return nil
}
