package api_test

import (
	"bufio"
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

	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

// A connection carries one request at a time, also for a client that would rather have HTTP/2.
func TestOneRequestAConnection(t *testing.T) {
	n := apitest.Serve(t, nil)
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
func TestUnauthenticatedConnectionsAreBounded(t *testing.T) {
	long.Slow(t)
	n := apitest.Serve(t, nil)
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
			need.Missing(t, "a second loopback address, and enough open files: %v", err)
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

// An unauthenticated client gets no more turns by opening more connections.
func TestUnauthenticatedClientsGetAThousandRequestsASecond(t *testing.T) {
	n := apitest.Serve(t, nil)
	var answers atomic.Int64
	var wg sync.WaitGroup
	const conns = 50
	began := time.Now()
	for range conns {
		wg.Go(func() {
			unauthenticated := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}}}
			defer unauthenticated.CloseIdleConnections()
			for time.Since(began) < 2*time.Second {
				resp, err := unauthenticated.Head(n.URL + "/livez")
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

// What is costly to read or to answer gives an unauthenticated client fewer turns. It never gets more than one body's
// worth of chunks.
func TestUnauthenticatedClientsShareBytesToo(t *testing.T) {
	for name, request := range map[string]string{
		"headers": "GET /livez HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("a:\n", 2500) + "\r\n",
		"answer":  "GET /v1/openapi.json HTTP/1.1\r\nHost: x\r\n\r\n",
		"chunks": "POST /v1/settings HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n" +
			strings.Repeat("1\r\n \r\n", 60_000) + "0\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.Serve(t, nil)
			var answers atomic.Int64
			var wg sync.WaitGroup
			const conns = 10
			for range conns {
				wg.Go(func() {
					c, err := tls.Dial("tcp", strings.TrimPrefix(n.URL, "https://"), &tls.Config{RootCAs: n.Roots})
					if err != nil {
						t.Error(err)
						return
					}
					defer c.Close()
					_ = c.SetDeadline(time.Now().Add(2 * time.Second))
					for r := bufio.NewReader(c); ; answers.Add(1) {
						_, _ = io.WriteString(c, request)
						resp, err := http.ReadResponse(r, nil)
						if err != nil {
							return
						}
						_, _ = io.Copy(io.Discard, resp.Body)
					}
				})
			}
			wg.Wait()
			if got, most := answers.Load(), map[string]int64{"headers": 300, "answer": 50, "chunks": conns}[name]; got > most {
				t.Errorf("%d answers in two seconds", got)
			}
		})
	}
}
