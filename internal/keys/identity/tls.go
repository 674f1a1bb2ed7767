package identity

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"slices"
	"time"
)

// ForRootKeys returns the same identity for the exchange of root-key shares, and for nothing else: it accepts a peer's
// certificate for ExpiryGrace after it has expired. Otherwise nodes and keepers that restart after their certificates
// expired could never unseal a store again. An identity that is not from files is returned as it is.
func (i *Identity) ForRootKeys() *Identity {
	if i.source.read == nil {
		return i
	}
	return &Identity{id: i.id, source: i.source, grace: ExpiryGrace}
}

// ServerTLS is the server side between nodes, keepers and operators. The
// client must show a certificate of our CA with an ID of our cluster;
// allow then decides about that ID, and its error refuses the handshake (it is
// wrapped in ErrNotAllowed). A nil allow refuses everyone. In TLS 1.3 a client
// learns of a refusal only when it first reads.
//
// Code that keeps a connection for long calls VerifyConnection of these settings again, with
// the state of the connection: an error says that the peer is not trusted any more.
func (i *Identity) ServerTLS(allow func(ID) error) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		GetCertificate:         i.getCertificate,
		ClientAuth:             tls.RequireAnyClientCert, // the chain is checked below, with a reason
		SessionTicketsDisabled: true,
		VerifyConnection: i.verifier(x509.ExtKeyUsageClientAuth, func(id ID) error {
			if allow == nil {
				return fmt.Errorf("%w: %s", ErrNotAllowed, id)
			}
			if err := allow(id); err != nil {
				return fmt.Errorf("%w: %s: %w", ErrNotAllowed, id, err)
			}
			return nil
		}),
	}
}

// ClientTLS is the client side between nodes, keepers and operators: the
// server must show a certificate of our CA whose ID is want. Host names are
// not looked at. For long connections see ServerTLS.
func (i *Identity) ClientTLS(want ID) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		GetClientCertificate:   i.getClientCertificate,
		InsecureSkipVerify:     true, // no host name: VerifyConnection checks the chain and the ID
		SessionTicketsDisabled: true,
		VerifyConnection: i.verifier(x509.ExtKeyUsageServerAuth, func(id ID) error {
			if id != want {
				return fmt.Errorf("%w: it is %s, not %s", ErrWrongPeer, id, want)
			}
			return nil
		}),
	}
}

func (i *Identity) getCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &i.source.current.Load().cert, nil
}

func (i *Identity) getClientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return i.getCertificate(nil)
}

// verifier checks that the peer is of this cluster, and lets accept decide about its ID.
func (i *Identity) verifier(usage x509.ExtKeyUsage, accept func(ID) error) func(tls.ConnectionState) error {
	return func(cs tls.ConnectionState) error {
		if err := VerifyChain(i.source.current.Load().roots, cs.PeerCertificates, usage, i.grace); err != nil {
			return err
		}
		id, err := certID(cs.PeerCertificates[0])
		if err != nil {
			return err
		}
		if id.TrustDomain != i.id.TrustDomain || id.Cluster != i.id.Cluster {
			return fmt.Errorf("%w: %s is of another cluster than %s", ErrUntrusted, id, i.id)
		}
		if err = accept(id); err == nil {
			i.source.notePeer(id, cs)
		}
		return err
	}
}

// PeerID is the SPIFFE ID of the peer of a finished handshake. It reads the
// certificate only: the chain was checked by the handshake, if that was made
// with settings of this package. ErrNoCertificate if the peer showed none.
func PeerID(cs *tls.ConnectionState) (ID, error) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return ID{}, ErrNoCertificate
	}
	return certID(cs.PeerCertificates[0])
}

// OnlyRoles returns a check for ServerTLS that refuses callers of all other roles.
func OnlyRoles(roles ...Role) func(ID) error {
	return func(who ID) error {
		if !slices.Contains(roles, who.Role) {
			return fmt.Errorf("%s is refused: this port is for the roles %v", who, roles)
		}
		return nil
	}
}

// HTTPServerTLS is the server side of the public HTTP API. It asks for no client
// certificate: callers show a token.
func (i *Identity) HTTPServerTLS() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: i.getCertificate, NextProtos: []string{"http/1.1"}}
}

// HTTPClientTLS is the client side of the public HTTP API: host names are
// checked against the certificates in caFile.
// No client certificate is shown.
func HTTPClientTLS(caFile string) (*tls.Config, error) {
	certs, err := readCerts(readFile, "CA certificate", caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	for _, c := range certs {
		roots.AddCert(c)
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots}, nil
}

// BrokerTLS is the client side towards the Kafka broker at host, a name or an IP
// address: that is checked against the certificate, and our certificate is shown. TLS
// 1.2 is accepted there. For long connections see ServerTLS.
func (i *Identity) BrokerTLS(host string) *tls.Config {
	return i.ServiceTLS(host, func(leaf *x509.Certificate) error { return leaf.VerifyHostname(host) })
}

// ServiceTLS is BrokerTLS with the caller's own check of the names in a certificate that the CA has signed.
func (i *Identity) ServiceTLS(host string, checkName func(leaf *x509.Certificate) error) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS12,
		ServerName:           host,
		GetClientCertificate: i.getClientCertificate,
		InsecureSkipVerify:   true, // VerifyConnection checks the chain and the host, with the current CAs
		VerifyConnection: func(cs tls.ConnectionState) error {
			verify := func(grace time.Duration) error {
				if err := VerifyChain(i.source.current.Load().roots, cs.PeerCertificates, x509.ExtKeyUsageServerAuth, grace); err != nil {
					return err
				}
				if err := checkName(cs.PeerCertificates[0]); err != nil {
					return fmt.Errorf("%w: %w", ErrWrongPeer, err)
				}
				return nil
			}
			err := verify(0)
			// A certificate whose only fault is its expiry is refused, but noted, so that status can name the cause.
			if err == nil || verify(math.MaxInt64) == nil {
				i.source.noteService(host, cs.PeerCertificates[0])
			}
			return err
		},
	}
}
