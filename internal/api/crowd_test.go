package api_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/apitest"
)

// A connection carries one request at a time, also for a client that would rather have HTTP/2.
func TestOneRequestAConnection(t *testing.T) {
	n := apitest.Serve(t, apitest.New(), nil)
	conn, err := tls.Dial("tcp", strings.TrimPrefix(n.URL, "https://"), &tls.Config{RootCAs: n.Roots, NextProtos: []string{"h2", "http/1.1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.ConnectionState().NegotiatedProtocol; got != "http/1.1" {
		t.Errorf("the server speaks %q", got)
	}
}

// Whoever opens connections without end loses his own oldest ones, and nobody else does. They take
// no more memory than the first of them.
func TestStrangersConnectionsAreBounded(t *testing.T) {
	n := apitest.Serve(t, apitest.New(), nil)
	reused := false
	user := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}}}
	defer user.CloseIdleConnections()
	ask := func() {
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) { reused = i.Reused }})
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.URL+"/livez", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := user.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
	}
	ask()
	flood := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	var first net.Conn
	var few int64
	for i := range 10_000 {
		c, err := flood.DialContext(context.Background(), "tcp", strings.TrimPrefix(n.URL, "https://"))
		if err != nil {
			t.Skip("there is no second address, or too few files:", err)
		}
		defer c.Close()
		switch i {
		case 0:
			first = c
		case 3000:
			few = heap()
		}
	}
	if more := heap() - few; more > 16<<20 {
		t.Errorf("7,000 connections more take %d MiB", more>>20)
	}
	_ = first.SetReadDeadline(time.Now().Add(3 * time.Second)) // before the handshake takes too long
	if _, err := first.Read(make([]byte, 1)); err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("the oldest connection of the flood is still open: %v", err)
	}
	if ask(); !reused {
		t.Error("the flood closed the connection of somebody else")
	}
}

// A stranger gets no more turns by opening more connections.
func TestStrangersAskAThousandTimesASecond(t *testing.T) {
	n := apitest.Serve(t, apitest.New(), nil)
	var answers atomic.Int64
	var wg sync.WaitGroup
	const conns = 50
	began := time.Now()
	for range conns {
		wg.Go(func() {
			stranger := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}}}
			defer stranger.CloseIdleConnections()
			for time.Since(began) < 2*time.Second {
				resp, err := stranger.Head(n.URL + "/livez")
				if err != nil {
					t.Error(err)
					return
				}
				_ = resp.Body.Close()
				answers.Add(1)
			}
		})
	}
	wg.Wait()
	if got := answers.Load(); got > 5000 { // those who rest at the same moment count each other only in part
		t.Errorf("%d answers in two seconds", got)
	}
}
