// Package apitest serves the API over real TLS in front of a gateway of package core, for tests of what stands above
// the gateway: the routes, the client and dsvctl.
package apitest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/node/api"
	v1 "github.com/dsvault/dsv/internal/node/api/v1"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Node is a served API.
type Node struct {
	URL    string
	CAFile string
	Roots  *x509.CertPool
	Server *api.Server
	Sealed atomic.Pointer[string] // the reason, nil = not sealed

	Gateway *api.Gateway  // A test may replace a part of it between requests.
	Cluster *core.Cluster // set by Serve

	interceptor atomic.Pointer[Interceptor]
}

// Routes returns the table of the native protocol.
func (*Node) Routes() []api.Route { return v1.Protocol{}.Routes() }

// MaxInFlight is how many requests a Node serves at a time.
const MaxInFlight = 1024

// ServeGateway serves v over TLS on the loopback until the test ends. change, where
// not nil, may change the configuration.
func ServeGateway(t testing.TB, v *api.Gateway, change func(*api.Config)) *Node {
	t.Helper()
	n := &Node{Roots: x509.NewCertPool(), Gateway: v}
	n.Intercept(nil)
	cfg := api.Config{
		Protocols: []api.Protocol{intercepted{node: n}},
		Checks:    func(string) []api.Check { return nil },
		Metrics:   func(metrics.Add) {},
		State: func() (*api.Gateway, string) {
			if reason := n.Sealed.Load(); reason != nil {
				return nil, *reason
			}
			return v, ""
		},
		Log:      slog.New(slog.NewTextHandler(io.Discard, nil)),
		MaxValue: dsv.MaxValue, MaxInFlight: MaxInFlight, RequestTimeout: 4 * time.Second,
	}
	if change != nil {
		change(&cfg)
	}
	s := api.New(cfg)
	n.Server = s
	// httptest has a ready certificate for the loopback.
	h := httptest.NewTLSServer(nil)
	cert := h.TLS.Certificates[0]
	n.Roots.AddCert(h.Certificate())
	n.CAFile = filepath.Join(t.TempDir(), "ca.pem")
	block := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate().Raw})
	h.Close()
	if err := os.WriteFile(n.CAFile, block, 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.URL = "https://" + l.Addr().String()
	done := make(chan error, 1)
	go func() {
		done <- s.Serve(l, &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13})
	}()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		s.Shutdown(ctx)
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return n
}
