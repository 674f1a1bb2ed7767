// Package issuer is an issuer of JWTs for tests: an HTTPS server on loopback with OIDC discovery and a key set.
// Where keys are pasted into the settings, a [Key] alone is enough.
package issuer

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
)

// The paths that an Issuer serves.
const (
	DiscoveryPath = "/.well-known/openid-configuration"
	KeysPath      = "/keys"
)

// Issuer is a running issuer. It is safe for concurrent use.
type Issuer struct {
	URL     string         // also the claim iss
	CA      string         // the PEM certificate that its server shows
	Mux     *http.ServeMux // takes further endpoints
	Fetches atomic.Int64   // requests for the key set

	server *httptest.Server

	mu        sync.Mutex
	keys      []*Key
	discovery map[string]any
	instead   http.HandlerFunc
}

// firstKey is drawn once for all issuers of a process, because that takes long.
var firstKey = sync.OnceValue(func() *Key { return NewKey("RS256") })

// Start runs an issuer until the test ends. All issuers begin with the same RS256 key: see SetKeys.
func Start(t testing.TB) *Issuer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	i := Serve(l)
	t.Cleanup(i.Close)
	return i
}

// Serve runs an issuer on a listener of 127.0.0.1, which may belong to a network in memory, until Close.
func Serve(l net.Listener) *Issuer {
	i := &Issuer{URL: "https://" + l.Addr().String(), Mux: http.NewServeMux(), keys: []*Key{firstKey()}}
	i.discovery = map[string]any{"issuer": i.URL, "jwks_uri": i.URL + KeysPath}
	i.Mux.HandleFunc("GET "+DiscoveryPath, i.serveDiscovery)
	i.Mux.HandleFunc("GET "+KeysPath, i.serveKeys)
	i.server = &httptest.Server{Listener: l, Config: &http.Server{Handler: i.Mux, ErrorLog: log.New(io.Discard, "", 0)}}
	i.server.StartTLS()
	i.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.server.Certificate().Raw}))
	return i
}

// Close ends the server. Sign goes on working.
func (i *Issuer) Close() { i.server.Close() }

// Client returns a client that trusts the server.
func (i *Issuer) Client() *http.Client { return i.server.Client() }

// Key returns the key that signs.
func (i *Issuer) Key() *Key {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.keys[0]
}

// SetKeys replaces the published keys. The first one signs.
func (i *Issuer) SetKeys(keys ...*Key) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = keys
}

// JWKS returns the published key set.
func (i *Issuer) JWKS() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return JWKS(i.keys...)
}

// Sign is [Key.Sign] with the issuer's key and its claim iss.
func (i *Issuer) Sign(claims Claims) string { return i.Key().Sign(Claims{"iss": i.URL}.With(claims)) }

// Advertise sets a field of the discovery document.
func (i *Issuer) Advertise(name string, value any) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.discovery[name] = value
}

// AnswerKeysWith lets a handler answer the requests for the key set. With nil the issuer does so again.
func (i *Issuer) AnswerKeysWith(h http.HandlerFunc) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.instead = h
}

func (i *Issuer) serveDiscovery(w http.ResponseWriter, _ *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(i.discovery)
}

func (i *Issuer) serveKeys(w http.ResponseWriter, r *http.Request) {
	i.Fetches.Add(1)
	i.mu.Lock()
	instead := i.instead
	i.mu.Unlock()
	if instead != nil {
		instead(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, i.JWKS())
}
