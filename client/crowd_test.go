package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
)

// busyCluster is five nodes with real TLS, which take equally long for a knock, for a handshake and for a response.
type busyCluster struct {
	knock, handshake, response time.Duration
	frozen                     int // so many of the first nodes accept connections, and do nothing else

	connections, abandoned, calls atomic.Int32 // without the knocks
}

// lazyConn reaches its node only with its first bytes, and plays the node's part in a knock.
type lazyConn struct {
	net.Conn
	connect, noticeKnock func()
	once                 sync.Once
}

func (c *lazyConn) Write(b []byte) (int, error) {
	c.once.Do(c.connect)
	return c.Conn.Write(b)
}

func (c *lazyConn) CloseWrite() error {
	c.noticeKnock()
	return nil
}

// pipeListener accepts connections in memory. The kit's network would bring a module that this package must not need.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error {
	close(l)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (b *busyCluster) start(t *testing.T, certificates []tls.Certificate) *Client {
	network := map[string]pipeListener{}
	var endpoints []string
	for i := range 5 {
		endpoints = append(endpoints, fmt.Sprintf("n%d:8400", i))
		listener := make(pipeListener, 8)
		network[endpoints[i]] = listener
		server := &http.Server{Handler: b, ConnState: b.count}
		config := &tls.Config{SessionTicketsDisabled: true, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			time.Sleep(b.handshake)
			return &certificates[0], nil
		}}
		go func() { _ = server.Serve(tls.NewListener(listener, config)) }()
		t.Cleanup(func() {
			_ = server.Close()
			time.Sleep(time.Minute)
		})
	}
	c, err := New(Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	transport := c.ca.transport()
	transport.Proxy = nil
	transport.DialContext = func(_ context.Context, _, addr string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		if slices.Index(endpoints, addr) < b.frozen {
			return &lazyConn{Conn: ours, connect: func() {}, noticeKnock: func() {}}, nil
		}
		return &lazyConn{
			Conn:        ours,
			connect:     func() { network[addr] <- theirs },
			noticeKnock: func() { time.AfterFunc(b.knock, func() { _ = theirs.Close() }) },
		}, nil
	}
	transport.TLSClientConfig.InsecureSkipVerify = true
	return c
}

func (b *busyCluster) count(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		b.connections.Add(1)
	case http.StateClosed:
		b.abandoned.Add(1)
	}
}

func (b *busyCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "/v1/") {
		b.calls.Add(1)
	}
	time.Sleep(b.response)
	w.Header().Set("DSV-Code", "ok")
	fmt.Fprint(w, "{}")
}

func TestABusyClusterGetsEachCallOnceOnFewConnections(t *testing.T) {
	sample := httptest.NewTLSServer(nil)
	sample.Close()
	for _, tt := range []struct {
		knock, handshake, response time.Duration
		connections                int32
	}{
		{ms, ms, ms, 1},
		{200 * ms, time.Second, time.Second, 1},
		{500 * ms, 3 * time.Second, 3 * time.Second, 1},
		{3 * time.Second, 5 * time.Second, 5 * time.Second, 1},
		{2500 * ms, 10 * time.Second, time.Second, 2},
		{ms, time.Second, time.Second, 2},
		{ms, 10 * ms, 2 * time.Second, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &busyCluster{knock: tt.knock, handshake: tt.handshake, response: tt.response}
			c := cluster.start(t, sample.TLS.Certificates)
			const calls = 6
			for range calls {
				if _, err := timedCall(t, c, "get"); err != nil {
					t.Fatalf("%+v: %v", tt, err)
				}
			}
			if cluster.calls.Load() != calls || cluster.connections.Load() != tt.connections || cluster.abandoned.Load() > 0 {
				t.Errorf("%+v: %d calls on %d connections, of which %d were closed",
					tt, cluster.calls.Load(), cluster.connections.Load(), cluster.abandoned.Load())
			}
		})
	}
}

func TestAKnockDelaysLittleWhereNodesAreFrozen(t *testing.T) {
	sample := httptest.NewTLSServer(nil)
	sample.Close()
	for _, tt := range []struct {
		frozen      int
		knock, took time.Duration
	}{
		{1, ms, 160 * ms},
		{2, ms, 2160 * ms},
		{1, time.Second, DefaultAttemptTimeout + 3*ms},
		{1, 30 * time.Second, DefaultAttemptTimeout + 3*ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &busyCluster{frozen: tt.frozen, knock: tt.knock, handshake: ms, response: ms}
			took, err := timedCall(t, cluster.start(t, sample.TLS.Certificates), "get")
			if err != nil || took != tt.took {
				t.Errorf("%+v: %v after %v", tt, err, took)
			}
		})
	}
}

// refusingNode refuses the first request of each client, and notes how long the client then waits.
type refusingNode struct {
	status int
	header http.Header
	first  time.Time
	waited time.Duration
}

func (n *refusingNode) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if n.first.IsZero() {
		n.first = time.Now()
		maps.Copy(w.Header(), n.header)
		w.WriteHeader(n.status)
		return w.Result(), nil
	}
	n.waited = time.Since(n.first)
	w.Header().Set("DSV-Code", "ok")
	fmt.Fprint(w, "{}")
	return w.Result(), nil
}

func TestClientsThatFailTogetherReturnApart(t *testing.T) {
	for name, tt := range map[string]struct {
		status     int
		code       dsv.Code
		retryAfter string
		least      time.Duration
	}{
		"backoff":  {503, dsv.CodeSealed, "", minBackoff},
		"overload": {429, dsv.CodeTooMany, "1", time.Second},
		"proxy":    {503, "", "2", 2 * time.Second},
		"failover": {503, dsv.CodeLogUnavailable, "1", failoverRetryInterval},
	} {
		synctest.Test(t, func(t *testing.T) {
			waits := make([]time.Duration, 100)
			var clients sync.WaitGroup
			for i := range waits {
				node := &refusingNode{status: tt.status, header: http.Header{"Dsv-Code": {string(tt.code)}, "Retry-After": {tt.retryAfter}}}
				c, err := New(Config{Endpoints: []string{"n0"}, HTTPClient: &http.Client{Transport: node}})
				if err != nil {
					t.Fatal(err)
				}
				clients.Go(func() {
					_, _ = timedCall(t, c, "get")
					waits[i] = node.waited
				})
			}
			clients.Wait()
			first, last := slices.Min(waits), slices.Max(waits)
			if first < tt.least || last >= 2*tt.least || last-first < tt.least/2 {
				t.Errorf("%s: the clients return after %v to %v", name, first, last)
			}
		})
	}
}
