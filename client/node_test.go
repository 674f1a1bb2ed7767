package client

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"testing"

	"github.com/dsvault/dsv"
)

// A command for one node must not be answered by another, which can call itself anything.
func TestOnlyThatNode(t *testing.T) {
	for _, c := range []struct {
		shown string
		node  dsv.NodeID
		good  bool
	}{{"/dsv/c/node/n1", "", true}, {"/dsv/c/node/n1", "n1", true}, {"/dsv/c/node/n1", "n2", false}, {"/dsv/c/broker/n1", "n1", false}, {"/ingress", "n2", true}} {
		cert := &x509.Certificate{URIs: []*url.URL{{Scheme: "spiffe", Host: "c", Path: c.shown}}}
		if err := verifyNode(c.node)(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}); (err == nil) != c.good {
			t.Errorf("%s for %q: %v", c.shown, c.node, err)
		}
	}
}
