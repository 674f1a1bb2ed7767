package machine

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// ProbeTime bounds one attempt to reach a port.
const ProbeTime = 5 * time.Second

// Shown returns the certificates that the server at address shows. It verifies nothing, and sends nothing but the
// handshake.
func Shown(ctx context.Context, address string) ([]*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTime)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates, nil
}

// parseCertificates returns the well-formed certificates of a PEM text.
func parseCertificates(text []byte) []*x509.Certificate {
	var all []*x509.Certificate
	for block, rest := pem.Decode(textfile.PEM(text)); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	return all
}

// Leaf returns the certificate of the process that has a folder, or nil.
func Leaf(folder bundle.Folder) *x509.Certificate {
	if chain := parseCertificates(folder[bundle.CertFile]); len(chain) > 0 {
		return chain[0]
	}
	return nil
}

// NamesOf returns the host names and addresses for which a certificate is valid, in lower case.
func NamesOf(cert *x509.Certificate) []string {
	return append(lists.Map(cert.DNSNames, strings.ToLower), lists.Map(cert.IPAddresses, net.IP.String)...)
}

// idOf returns whom a chain names, or the zero ID.
func idOf(chain []*x509.Certificate) identity.ID {
	id, _ := identity.PeerID(&tls.ConnectionState{PeerCertificates: chain})
	return id
}

func describe(id identity.ID) string {
	if id.Role == identity.RoleBroker {
		return "the broker"
	}
	return string(id.Role) + " " + id.Name
}
