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
)

// Node is a served API.
type Node struct {
	URL    string
	CAFile string
	Roots  *x509.CertPool
	Server *api.Server
	Sealed atomic.Pointer[string] // the reason, nil = not sealed
}

// Routes returns the table of the native protocol.
func (*Node) Routes() []api.Route { return v1.Protocol{}.Routes() }

// MaxInFlight is how many requests a Node serves at a time.
const MaxInFlight = 1024

// Fake is one value that stands in for all parts of a gateway: a *Gateway, or a type that wraps one.
type Fake interface {
	api.Authenticator
	api.Secrets
	api.Watcher
	api.HistoryReader
	api.MountTable
	api.Logins
	api.AccessAdmin
	api.AuditReader
	api.Cluster
}

// Parts returns a gateway whose parts are all v. It serves no end-to-end clients.
func Parts(v Fake) *api.Gateway {
	return &api.Gateway{Auth: v, Secrets: v, Watches: v, History: v, Mounts: v, Logins: v, Access: v, Audit: v, Cluster: v}
}

// Serve is ServeGateway for a fake.
func Serve(t testing.TB, v Fake, change func(*api.Config)) *Node {
	t.Helper()
	return ServeGateway(t, Parts(v), change)
}

// ServeGateway serves v over TLS on the loopback until the test ends. change, where
// not nil, may change the configuration.
func ServeGateway(t testing.TB, v *api.Gateway, change func(*api.Config)) *Node {
	t.Helper()
	n := &Node{Roots: x509.NewCertPool()}
	cfg := api.Config{
		Protocols: []api.Protocol{v1.Protocol{}},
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
