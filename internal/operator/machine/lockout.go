package machine

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// verdictTime is how long a server gets to refuse a certificate. In TLS 1.3 it does so after the handshake.
const verdictTime = time.Second

// checkPeers refuses a change of the CAs after which the node and other processes would refuse each other. It asks the
// processes themselves, since a broker goes by the files with which it has started. A node that gains a peer is
// catching up, and so may lose those that lag with it.
func (c *change) checkPeers(ctx context.Context, peers []string) error {
	present := Leaf(c.installed)
	if c.role != bundle.Node || !IsCurrent(present) {
		return nil
	}
	if bytes.Equal(c.installed[bundle.CAFile], c.files[bundle.CAFile]) && bytes.Equal(present.AuthorityKeyId, c.leaf().AuthorityKeyId) {
		return nil
	}
	before, after := make([]verdict, len(peers)), make([]verdict, len(peers))
	lists.Parallel(peers, func(i int, address string) {
		before[i] = greet(ctx, address, c.installed)
		after[i] = greet(ctx, address, c.files)
	})
	var lost []string
	for i, address := range peers {
		switch {
		case before[i] == refused && after[i] == accepted:
			return nil
		case before[i] == accepted && after[i] == refused:
			lost = append(lost, address)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return refusal("with the new certificates, %s would lose its connections to %s. Give those processes the files of the step before, "+
		"and restart them if they are brokers: see docs/operate/certificates.md#change-the-authority", c.who, strings.Join(lost, ", "))
}

// verdict is the outcome of a handshake.
type verdict int

const (
	unanswered verdict = iota
	accepted
	refused
)

// greet finds out whether the server at an address and a process with these files accept each other's certificates.
func greet(ctx context.Context, address string, files bundle.Folder) verdict {
	own, err := tls.X509KeyPair(files[bundle.CertFile], files[bundle.KeyFile])
	if err != nil {
		return unanswered
	}
	ctx, cancel := context.WithTimeout(ctx, ProbeTime)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{
		MinVersion:           tls.VersionTLS13,
		InsecureSkipVerify:   true, // Nothing is sent, and the issuer is checked below.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil },
	}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return unanswered
	}
	defer conn.Close()
	if Authorities(parseCertificates(files[bundle.CAFile])).IssuerOf(conn.(*tls.Conn).ConnectionState().PeerCertificates[0]) == nil {
		return refused
	}
	_ = conn.SetReadDeadline(time.Now().Add(verdictTime))
	_, err = conn.Read(make([]byte, 1))
	if op, ok := errors.AsType[*net.OpError](err); err == nil || ok && op.Timeout() {
		return accepted
	}
	return refused
}

// checkNames refuses a node's certificate that lacks a name of the present one, since clients may connect by it.
func (c *change) checkNames() error {
	present := Leaf(c.installed)
	if c.role != bundle.Node || present == nil {
		return nil
	}
	lost := slices.DeleteFunc(NamesOf(present), func(name string) bool { return slices.Contains(NamesOf(c.leaf()), name) })
	if len(lost) == 0 {
		return nil
	}
	return refusal("the new certificate of %s would lock out the clients that connect to %s. Add that to names in cluster.yaml, "+
		"and renew again. If no client uses it, run dsvctl install --replace certificates", c.who, strings.Join(lost, ", "))
}

// IsCurrent reports whether there is a certificate, and it has not expired.
func IsCurrent(cert *x509.Certificate) bool { return cert != nil && time.Now().Before(cert.NotAfter) }
