package client_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// A broker or a keeper on a node's machine has a certificate for that host, and gets no token with it.
func TestOnlyANodeGetsTheToken(t *testing.T) {
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	trusted := identity.WithBrokerCAs(ca.PEM()) // An authority from before 0.7 signs for the brokers too.
	roots.AppendCertsFromPEM(trusted)
	own := func(http2 bool) *http.Client {
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: http2}
		return &http.Client{Transport: transport}
	}
	for name, cfg := range map[string]client.Config{
		"built-in": {CAPEM: trusted}, "HTTP/1.1": {HTTPClient: own(false)}, "HTTP/2": {HTTPClient: own(true)},
	} {
		for _, role := range []identity.Role{identity.RoleNode, identity.RoleBroker, identity.RoleKeeper} {
			var asked atomic.Bool
			s := serveAs(t, ca, role, func(http.ResponseWriter, *http.Request) { asked.Store(true) })
			cfg.Endpoints, cfg.Token, cfg.Once = []string{s.URL}, dsv.SecretOf([]byte("dsv.id.secret")), true
			c, err := client.New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			_, err = c.Status(t.Context())
			c.Close()
			s.Close()
			if asked.Load() != (role == identity.RoleNode) {
				t.Errorf("%s transport, %s: asked is %v: %v", name, role, asked.Load(), err)
			}
		}
	}
}

func serveAs(t *testing.T, ca *identity.CA, role identity.Role, handler http.HandlerFunc) *httptest.Server {
	t.Helper()
	cert, key, err := ca.Issue(role, "x", []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(handler)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2", "http/1.1"}}
	s.EnableHTTP2 = true
	s.StartTLS()
	return s
}
