// Package e2e is the protocol between an end-to-end client and a member: its TLS, paths, headers and messages.
// docs/design/end-to-end.md has the rules.
package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// Protocol is the ALPN name with which a client asks for a member's key. The connection then carries HTTP/1.1.
const Protocol = "dsv-e2e/1"

// ServerTLS returns the configuration with which a member answers a client that offers Protocol.
func ServerTLS(member ed25519.PrivateKey) *tls.Config {
	conf := selfSigned(member)
	conf.NextProtos = []string{"http/1.1"}
	conf.ClientAuth = tls.RequireAnyClientCert
	return conf
}

// ClientTLS returns the configuration of a client with its token's key. Before it sends anything, the client must
// compare PeerKey with CONFIG.
func ClientTLS(token ed25519.PrivateKey) *tls.Config {
	conf := selfSigned(token)
	conf.NextProtos = []string{Protocol, "http/1.1"}
	conf.InsecureSkipVerify = true // No CA is involved. TLS still verifies that the peer has its certificate's key.
	return conf
}

func selfSigned(key ed25519.PrivateKey) *tls.Config {
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate := crypt.Must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
		SessionTicketsDisabled: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if PeerKey(&state) == nil {
				return ErrCertificate
			}
			return nil
		},
	}
}

// ErrCertificate fails a handshake with a peer that does not speak Protocol.
var ErrCertificate = errors.New("it shows an ordinary certificate, so it runs an earlier release, or a proxy ends TLS in front of it")

// PeerKey returns the key of the other side of an end-to-end connection, and nil for any other connection.
func PeerKey(state *tls.ConnectionState) ed25519.PublicKey {
	if state == nil || len(state.PeerCertificates) == 0 {
		return nil
	}
	key, _ := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	return key
}
