package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"
)

// staleTreeRelay points DSV_ADDR at a relay to the first node, which answers each list of a tree as it did the first.
// So does a node that follows a stale leader, while its strict reads stay right.
func staleTreeRelay(ts *testscript.TestScript, _ bool, _ []string) {
	first, _, _ := strings.Cut(ts.Getenv("DSV_ADDR"), ",")
	target, err := url.Parse(first)
	ts.Check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ts.ReadFile(ts.Getenv("DSV_CA"))))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	ts.Defer(transport.CloseIdleConnections)
	node := httputil.NewSingleHostReverseProxy(target)
	node.Transport = transport

	var once sync.Once
	stale := httptest.NewRecorder()
	routes := http.NewServeMux()
	routes.Handle("/", node)
	routes.HandleFunc("GET /v1/cluster/secrets", func(w http.ResponseWriter, r *http.Request) {
		once.Do(func() { node.ServeHTTP(stale, r) })
		maps.Copy(w.Header(), stale.Header())
		_, _ = w.Write(stale.Body.Bytes()) // The command may have ended.
	})
	relay := httptest.NewTLSServer(routes)
	ts.Defer(relay.Close)
	ts.Setenv("DSV_ADDR", relay.URL)
	ts.Setenv("DSV_CA_PEM", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: relay.Certificate().Raw})))
}
