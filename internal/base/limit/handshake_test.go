package limit

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
)

// A company's own CA has long keys and long names.
func TestFourLargeCertificatesFitAHandshake(t *testing.T) {
	long.Slow(t)
	key, err := rsa.GenerateKey(rand.Reader, 4096)
	if err != nil {
		t.Fatal(err)
	}
	url := []string{"http://pki.example.com/" + strings.Repeat("x", 60)}
	c := &x509.Certificate{Subject: pkix.Name{CommonName: strings.Repeat("x", 64), Organization: []string{strings.Repeat("x", 64)}},
		IsCA: true, BasicConstraintsValid: true, CRLDistributionPoints: url, OCSPServer: url, IssuingCertificateURL: url}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	for n, fits := range map[int]bool{4: true, 8: false} {
		conf := &tls.Config{InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
			Certificates: []tls.Certificate{{Certificate: slices.Repeat([][]byte{der}, n), PrivateKey: key}}}
		client, server := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, tls.Client(client, conf)) }()
		if err := tls.Server(Meter(server, HandshakeBytes), conf).Handshake(); (err == nil) != fits {
			t.Errorf("%d certificates: %v", n, err)
		}
		_ = server.Close()
	}
}
