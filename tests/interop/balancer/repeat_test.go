package balancer

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// faultHeader tells a relay what to do in place of the node's answer.
const faultHeader = "Test-Fault"

// relays stand before the nodes, and lose their answers on demand.
type relays struct {
	mu      sync.Mutex
	arrived map[string]int // by request ID
}

func (rs *relays) count(id string, add int) int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.arrived[id] += add
	return rs.arrived[id]
}

// start returns the base URL of a new relay before a node.
func (rs *relays) start(t *testing.T, c *cluster.Cluster, node int) string {
	target, err := url.Parse(c.Endpoint(node))
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{TLSClientConfig: c.Roots()}
	return serveTLS(t, c.Layout().Node(c.NodeID(node)), func(w http.ResponseWriter, r *http.Request) {
		fault := r.Header.Get(faultHeader)
		if fault == "" {
			proxy.ServeHTTP(w, r)
			return
		}
		rs.count(r.Header.Get("X-Request-Id"), 1)
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		switch fault {
		case "504":
			w.WriteHeader(http.StatusGatewayTimeout)
		case "silence":
			<-r.Context().Done()
		default:
			panic(http.ErrAbortHandler)
		}
	})
}

// serveTLS serves with the certificate in a folder of the cluster, and returns the base URL.
func serveTLS(t *testing.T, folder string, handler http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // Probes hang up rudely.
	files := setup.Identity(folder)
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	must(t, err)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

// TestNoWriteIsRepeated also has a dead node, so that some writes lose their answer on the balancer's second try.
func TestNoWriteIsRepeated(t *testing.T) {
	c := startCluster(t, cluster.Options{})
	must(t, c.Node(0).Kill())
	rs := &relays{arrived: map[string]int{}}
	nodes := c.Endpoints()
	for i := 1; i < len(nodes); i++ {
		nodes[i] = rs.start(t, c, i)
	}
	forBoth(t, c, nodes, func(t *testing.T, b *balancer) {
		faults := []string{"hang up", "hang up", "hang up", "504"}
		if long.Enabled() && b.program == "nginx" { // HAProxy has no timeout for a request.
			faults = append(faults, "silence")
		}
		caller := b.caller(t, newConnections)
		for _, fault := range faults {
			caller.header.Set(faultHeader, fault)
			for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete} {
				eventually(t, func() error {
					id := rand.Text()
					caller.header.Set("X-Request-Id", id)
					_, err := caller.call(method, secrets+"ONCE", id)
					switch arrived := rs.count(id, 0); {
					case arrived == 0:
						return errors.Join(errors.New("the write has reached no node"), err)
					case arrived > 1 || err == nil:
						t.Errorf("%s, %s: the write arrived %d times, and its error is %v", method, fault, arrived, err)
					}
					return nil
				})
			}
		}
	})
}
