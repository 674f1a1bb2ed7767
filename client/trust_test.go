package client_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/identity"
)

// A client that runs takes a new authority, and drops an old one with all its connections.
func TestAuthoritiesChange(t *testing.T) {
	n := serve(t, good)
	file := filepath.Join(t.TempDir(), "ca.crt")
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	other := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	foreign, err := x509.CreateCertificate(nil, other, other, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	trust := func(cert []byte) {
		if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	trust(foreign)
	c := newClient(t, func(cfg *client.Config) { cfg.RootCAs, cfg.CAFile, cfg.Once = nil, file, true }, n)
	for i, cert := range [][]byte{foreign, n.Certificate().Raw, foreign} {
		trust(cert)
		time.Sleep(1100 * time.Millisecond)
		if err := calls["token"](c); (err == nil) != (i == 1) {
			t.Errorf("step %d: %v", i, err)
		}
	}
}

// A broker or a keeper on a node's machine has a certificate for that host, and gets no token with it.
func TestOnlyANodeGetsTheToken(t *testing.T) {
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []identity.Role{identity.RoleNode, identity.RoleBroker, identity.RoleKeeper} {
		cert, key, err := ca.Issue(role, "x", []string{"127.0.0.1"}, time.Hour)
		pair, err2 := tls.X509KeyPair(cert, key)
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		asked := make(chan struct{}, 1)
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked <- struct{}{} }))
		s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		s.StartTLS()
		defer s.Close()
		c := newClient(t, func(cfg *client.Config) {
			cfg.Endpoints, cfg.RootCAs, cfg.CAPEM, cfg.Once = []string{s.URL}, nil, ca.PEM(), true
		})
		if err := calls["read"](c); (len(asked) > 0) != (role == identity.RoleNode) {
			t.Errorf("%s: asked %d times: %v", role, len(asked), err)
		}
	}
}
