package peer

import (
	"crypto/tls"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// recheckPings is how many pings pass between two looks at the certificates of a
// connection. With the 5 s in which changed files are noticed, an authority that was
// taken out of them, or a certificate that ends, counts for 15 s more at most.
const recheckPings = 10

var errRenewed = errors.New("peer: this node has a new certificate")

// recheck returns a function that tells why a connection would not be made again today:
// the peer is not trusted any more, or the own certificate was replaced.
func recheck(c *tls.Config, conn *tls.Conn) func() error {
	own, cs := shown(c), conn.ConnectionState()
	return func() error {
		if shown(c) != own {
			return errRenewed
		}
		if c.VerifyConnection == nil {
			return nil
		}
		return c.VerifyConnection(cs)
	}
}

// stillGood also looks whether the peer's store is still in force.
func (p *Pool) stillGood(good func() error, node dsv.NodeID, binding []byte, theirs *wire.Hello) func() error {
	return func() error {
		if err := good(); err != nil {
			return err
		}
		stores, err := p.stores()
		if err == nil {
			err = stores.Admit(node, binding, theirs.Stores)
		}
		return err
	}
}

// shown is the certificate that c shows now, nil if that never changes.
func shown(c *tls.Config) (own *tls.Certificate) {
	switch {
	case c.GetCertificate != nil:
		own, _ = c.GetCertificate(&tls.ClientHelloInfo{})
	case c.GetClientCertificate != nil:
		own, _ = c.GetClientCertificate(&tls.CertificateRequestInfo{})
	}
	return own
}
