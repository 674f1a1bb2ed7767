package identity

// A broker's certificate must have its host's name, which may be a node's too. So it comes from the brokers' CA, which
// the clients' ca.crt lacks. That CA has the key of the cluster's CA under another name, and lies inside the certificate
// of the cluster's CA. So the two are always trusted, replaced and dropped together.

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"slices"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// BrokerCAPrefix, followed by the name of the cluster, is the common name of the brokers' CA.
const BrokerCAPrefix = "DSV brokers' CA "

var (
	oidSubjectDirectoryAttributes = asn1.ObjectIdentifier{2, 5, 29, 9}
	oidCACertificate              = asn1.ObjectIdentifier{2, 5, 4, 37}
)

// directoryAttribute is the Attribute of RFC 5280, which TLS clients ignore.
type directoryAttribute struct {
	Type   asn1.ObjectIdentifier
	Values []asn1.RawValue `asn1:"set"`
}

// newBrokerCA makes the brokers' CA for the template t of a cluster's CA, and returns the extension that holds it.
func newBrokerCA(t x509.Certificate, cluster string, key *ecdsa.PrivateKey) (pkix.Extension, error) {
	t.Subject.CommonName = BrokerCAPrefix + cluster
	t.SubjectKeyId = []byte(rand.Text()) // Some clients look for an issuer by this id, which would else be the same.
	cert, err := certify(&t, key, nil)
	if err != nil {
		return pkix.Extension{}, err
	}
	attributes := []directoryAttribute{{oidCACertificate, []asn1.RawValue{{FullBytes: cert.Raw}}}}
	return pkix.Extension{Id: oidSubjectDirectoryAttributes, Value: crypt.Must(asn1.Marshal(attributes))}, nil
}

// brokerCAIn returns the brokers' CA that belongs to a CA. It is nil if that CA signs for the brokers itself.
func brokerCAIn(ca *x509.Certificate) *x509.Certificate {
	for _, e := range ca.Extensions {
		if !e.Id.Equal(oidSubjectDirectoryAttributes) {
			continue
		}
		var attributes []directoryAttribute
		if _, err := asn1.Unmarshal(e.Value, &attributes); err != nil || len(attributes) != 1 || len(attributes[0].Values) != 1 {
			return nil
		}
		inner, err := x509.ParseCertificate(attributes[0].Values[0].FullBytes)
		if err == nil && bytes.Equal(inner.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo) {
			return inner
		}
	}
	return nil
}

// WithBrokerCAs turns the clients' ca.crt into that of a process. Kafka finds the brokers' CAs only as blocks of their own.
func WithBrokerCAs(clients []byte) []byte {
	text := slices.Clone(clients)
	for block, rest := pem.Decode(clients); block != nil; block, rest = pem.Decode(rest) {
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue
		}
		if inner := brokerCAIn(ca); inner != nil {
			text = append(text, certPEM(inner.Raw)...)
		}
	}
	return text
}

// BrokerPassesAs reports whether a broker has shown this process a certificate that a plain TLS client would accept in
// place of that of server.
func (i *Identity) BrokerPassesAs(server *Identity) bool {
	own := server.source.current.Load().cert.Leaf
	i.source.mu.Lock()
	defer i.source.mu.Unlock()
	for key, peer := range i.source.peers {
		if key.id.Role == RoleBroker && own != nil && bytes.Equal(peer.cert.RawIssuer, own.RawIssuer) && own.VerifyHostname(key.host) == nil {
			return true
		}
	}
	return false
}
