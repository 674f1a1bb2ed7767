package e2etest

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// View is what a member reports to an unauthenticated client, and the last CONFIG in that report.
type View struct {
	Reported e2e.Cluster
	Config   meta.Config
}

// FetchView returns the view of the member at an endpoint. It needs no token.
func FetchView(ctx context.Context, endpoint, clusterID string) (v View, _ error) {
	anybody := NewCaller("", NewKey())
	defer anybody.Close()
	a, err := anybody.Send(ctx, endpoint+e2e.PathConfig, nil)
	if err != nil {
		return v, err
	}
	if _, err := Decode(a.Body, &v.Reported); err != nil {
		return v, err
	}
	_, v.Config, err = meta.ReadChain(v.Reported.Configs, clusterID)
	return v, err
}

// NewKey draws a key.
func NewKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(identity.NewKey().Reveal()) }

// Impostors are servers on loopback that impersonate members, for a client that uses Dial. They report their view, let
// a write begin, and keep each prepare request without acknowledging it.
type Impostors struct {
	view    View
	servers []*httptest.Server
	routes  map[string]string

	mu       sync.Mutex
	prepares [][]byte
}

// StartImpostors starts a server for each address that a client may dial.
func StartImpostors(view View, at map[string]*tls.Config) *Impostors {
	m := &Impostors{view: view, routes: map[string]string{}}
	for address, conf := range at {
		server := httptest.NewUnstartedServer(http.HandlerFunc(m.serve))
		server.Config.ErrorLog = log.New(io.Discard, "", 0) // Clients are meant to refuse handshakes.
		server.Listener = tls.NewListener(server.Listener, conf)
		server.Start()
		m.servers = append(m.servers, server)
		m.routes[address] = server.Listener.Addr().String()
	}
	return m
}

// Close stops the servers.
func (m *Impostors) Close() {
	for _, server := range m.servers {
		server.Close()
	}
}

// Dial connects to the impostor for an address, or else to that address.
func (m *Impostors) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, cmp.Or(m.routes[address], address))
}

// PrepareBodies returns the bodies of all prepare requests.
func (m *Impostors) PrepareBodies() [][]byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.prepares)
}

func (m *Impostors) serve(w http.ResponseWriter, r *http.Request) {
	answer := func(message any) {
		body := e2e.Encode(message)
		w.Header().Set(e2e.HeaderConfig, m.view.Config.ID())
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body)
	}
	switch r.URL.Path {
	case e2e.PathConfig:
		answer(m.view.Reported)
	case e2e.PathBegin:
		answer(e2e.BeginResponse{T0: 1})
	case e2e.PathPrepare:
		body, _ := io.ReadAll(r.Body)
		m.mu.Lock()
		m.prepares = append(m.prepares, body)
		m.mu.Unlock()
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}
