package client

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
)

// Signer makes the header DSV-Signature for a command to one node. The client must have the address
// of that node alone, with no proxy in between.
type Signer func(cluster string, store, connection, command []byte) string

// command sends a request on a dedicated connection, with a signature that is valid only on that connection.
func (c *Client) command(ctx context.Context, q *call, sign Signer) error {
	s, err := c.Status(ctx)
	if err != nil {
		return err
	}
	store, err := hex.DecodeString(s.Store)
	if err != nil {
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, "the node does not tell the id of its store")
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	endpoint := c.endpoints[0]
	conf := c.ca.transport().TLSClientConfig.Clone()
	conf.NextProtos = []string{"http/1.1"}
	conn, err := (&tls.Dialer{Config: conf}).DialContext(ctx, "tcp", strings.TrimPrefix(endpoint, "https://"))
	if err != nil {
		return unreachableError(q, endpoint, false, err)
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
	req.Header["Dsv-Signature"] = []string{sign(s.Cluster, store, exported, append([]byte(q.method+" "+q.url+"\n"), q.body...))}
	var resp *http.Response
	if err = req.Write(conn); err == nil {
		resp, err = http.ReadResponse(bufio.NewReader(conn), req)
	}
	if err != nil {
		return unreachableError(q, endpoint, true, err)
	}
	if _, err := readResponse(q, endpoint, resp); err != nil {
		return err
	}
	return nil
}
