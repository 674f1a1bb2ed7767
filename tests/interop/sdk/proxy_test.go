package sdk

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// meddler answers a request at a proxy. It may pass it on to the node.
type meddler func(w http.ResponseWriter, r *http.Request, node http.Handler)

// startProxy returns the address of a proxy before the first node, with that node's certificate.
func startProxy(t *testing.T, meddle meddler) string {
	return startProxyAs(t, nodes.Layout().Node(nodes.NodeID(0)), meddle)
}

// startProxyAs is startProxy with the certificate in the folder of any member.
func startProxyAs(t *testing.T, member string, meddle meddler) string {
	target, err := url.Parse(nodes.Endpoint(0))
	check(t, err)
	transport := &http.Transport{TLSClientConfig: nodes.Roots().Clone()}
	t.Cleanup(transport.CloseIdleConnections)
	quiet := log.New(io.Discard, "", 0) // Clients abandon tries and handshakes.
	node := httputil.NewSingleHostReverseProxy(target)
	node.Transport = transport
	node.ErrorLog = quiet

	files := setup.Identity(member)
	certificate, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	check(t, err)
	handle := func(w http.ResponseWriter, r *http.Request) { meddle(w, r, node) }
	server := httptest.NewUnstartedServer(http.HandlerFunc(handle))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.Config.ErrorLog = quiet
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

// refusing answers every request as a node does that has this error.
func refusing(kind dsv.Kind, code dsv.Code) meddler {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", dsv.ProblemType)
		w.Header().Set("DSV-Code", string(code))
		if kind == dsv.KindTooMany {
			w.Header().Set("Retry-After", "1")
		}
		w.WriteHeader(kind.Status())
		_ = json.NewEncoder(w).Encode(dsv.E(kind, code, "the test says so").Problem("test"))
	}
}

// afterEffect lets the node serve a request, and then answers otherwise.
func afterEffect(then meddler) meddler {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		node.ServeHTTP(httptest.NewRecorder(), r)
		then(w, r, node)
	}
}

// bareStatus answers as a load balancer does, without the headers of a node.
func bareStatus(status int) meddler {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(status) }
}

func hangUp(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }
