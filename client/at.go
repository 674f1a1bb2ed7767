package client

import "github.com/dsvault/dsv"

// At returns a client of one address that asks once, with the token and the authorities that c has now. If node is not
// empty, the certificate of another node is refused. The caller closes the client.
//
// Whoever answers there gets the token, so do not pass an address on the word of one node: a stolen node keeps a valid
// certificate. An end-to-end client returns [ErrNeedsGateway].
func (c *Client) At(address string, node dsv.NodeID) (*Client, error) {
	if c.EndToEnd() {
		return nil, ErrNeedsGateway
	}
	cfg := c.cfg
	cfg.Endpoints = []string{address}
	cfg.Node = node
	cfg.Once = true

	// The files may be pipes, and a JWT may count for one login only.
	cfg.Token = dsv.SecretOf([]byte(c.token.held()))
	cfg.TokenFile = ""
	cfg.Login = nil
	cfg.RootCAs = c.trust.transport().TLSClientConfig.RootCAs
	cfg.CAFile = ""
	cfg.CAPEM = nil
	return New(cfg)
}
