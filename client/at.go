package client

import "github.com/dsvault/dsv"

// At returns a client for one address that does not retry. It has the token and the CA certificates that c has now. If
// node is not empty, the certificate of any other node is refused. The caller closes the client.
//
// Whoever answers at that address gets the token, so do not pass an address that only one node has reported: a
// compromised node keeps a valid certificate. An end-to-end client returns [ErrNeedsGateway].
func (c *Client) At(address string, node dsv.NodeID) (*Client, error) {
	if c.EndToEnd() {
		return nil, ErrNeedsGateway
	}
	cfg := c.cfg
	cfg.Endpoints = []string{address}
	cfg.Node = node
	cfg.Once = true

	// The new client must not read the files or log in again: a file may be a pipe, and a JWT may be valid for only one
	// login.
	cfg.Token = dsv.SecretOf([]byte(c.token.peek()))
	cfg.TokenFile = ""
	cfg.Login = nil
	cfg.RootCAs = c.ca.transport().TLSClientConfig.RootCAs
	cfg.CAFile = ""
	cfg.CAPEM = nil
	return New(cfg)
}
