package api_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// stalledBody is a body that delivers nothing until end is closed.
type stalledBody struct {
	read func()
	end  chan struct{}
}

func (s stalledBody) Read([]byte) (int, error) {
	s.read()
	<-s.end
	return 0, io.ErrUnexpectedEOF
}

func (stalledBody) Close() error { return nil }

// A caller with the least token sends the headers of many requests, each with
// the largest Content-Length that is allowed, and no body. The node must not
// hold the memory that was only announced, and everybody else is served.
func TestAnnouncedBodiesTakeNoMemory(t *testing.T) {
	const requests, served, announced = 1100, apitest.MaxInFlight / 2, 12 << 20
	n := apitest.Serve(t, nil)
	h := n.Server.Handler()
	token := "Bearer " + n.Token(auth.Read, "")
	before := heap()
	end := make(chan struct{})
	var reading, all sync.WaitGroup
	reading.Add(served)
	refused := make(chan struct{}, requests)
	for range requests {
		all.Go(func() {
			r := httptest.NewRequest("POST", "/v1/ns/app/batch", nil)
			r.Header = http.Header{"Authorization": {token}, "Content-Type": {"application/json"}}
			r.Body, r.ContentLength = stalledBody{reading.Done, end}, announced
			w := httptest.NewRecorder()
			switch h.ServeHTTP(w, r); w.Code {
			case http.StatusBadRequest:
			case http.StatusTooManyRequests:
				refused <- struct{}{}
			default:
				t.Errorf("status %d: %s", w.Code, w.Body)
			}
		})
	}
	reading.Wait()
	for range requests - served {
		<-refused
	}
	held := heap() - before
	apitest.MustStatus(t, apitest.Call(t, n, "PUT", "/v1/ns/app/secrets/K?upsert=true", n.Token(auth.AllVerbs, ""), `{"text":"x"}`), http.StatusOK)
	close(end)
	all.Wait()
	if held > 64<<20 {
		t.Errorf("%d requests without a body hold %d MiB", requests, held>>20)
	}
}

// Unauthenticated clients that begin signed requests and never finish them do not keep an admin from revoking a token.
func TestSlowUnauthenticatedClientsDoNotStopAdministration(t *testing.T) {
	n := apitest.Serve(t, nil)
	end := make(chan struct{})
	send := func(body io.Reader) int {
		r := httptest.NewRequest("POST", "/v1/settings", body)
		r.Header = http.Header{"Content-Type": {"application/json"}}
		w := httptest.NewRecorder()
		n.Server.Handler().ServeHTTP(w, r)
		return w.Code
	}
	var reading, all sync.WaitGroup
	for range apitest.MaxInFlight {
		reading.Add(1)
		begun := sync.OnceFunc(reading.Done)
		all.Go(func() { send(stalledBody{begun, end}); begun() })
	}
	reading.Wait()
	if got := send(strings.NewReader(`{"type":"token","id":"0123456789abcdef","revision":2,"author":"0123456789abcdef","signature":"AAAA"}`)); got != http.StatusForbidden {
		t.Errorf("status %d, want the gateway's own answer", got)
	}
	close(end)
	all.Wait()
}

// A caller sends all of a request but its last byte, is dismissed, and sends that byte.
func TestRevokedBeforeTheBodyEnds(t *testing.T) {
	n := apitest.Serve(t, nil)
	text := n.Token(auth.AllVerbs, "")
	body, send := io.Pipe()
	r := httptest.NewRequest("PUT", "/v1/ns/app/secrets/K?upsert=true", body)
	r.Header = http.Header{"Authorization": {"Bearer " + text}, "Content-Type": {"application/json"}}
	w := httptest.NewRecorder()
	done := make(chan struct{})
	go func() { defer close(done); n.Server.Handler().ServeHTTP(w, r) }()
	if _, err := send.Write([]byte(`{"text":"x"`)); err != nil {
		t.Fatal(err)
	}
	n.Revoke(text)
	_, _ = send.Write([]byte("}"))
	_ = send.Close()
	if <-done; w.Code != http.StatusUnauthorized || n.Writes() != 0 {
		t.Errorf("status %d, %d writes", w.Code, n.Writes())
	}
}

// The bytes that one token's requests have sent are bounded too, and those of its answers.
func TestBytesOfOneToken(t *testing.T) {
	n := apitest.Serve(t, nil)
	api.HoldAtMost(n.Server, 1000)
	token := n.Token(auth.AllVerbs, "")
	put := func(size int) apitest.Reply {
		return apitest.Call(t, n, "PUT", "/v1/ns/a/secrets/K?upsert=true", token, strings.Repeat("x", size), "Content-Type: application/octet-stream")
	}
	apitest.MustStatus(t, put(900), http.StatusOK)
	apitest.MustStatus(t, put(900), http.StatusOK) // the first has given its share back
	apitest.MustProblem(t, put(1001), http.StatusTooManyRequests, "too_many_requests")
	api.HoldAtMost(n.Server, 10_000) // A read also holds the shards.
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, ""), http.StatusOK)
	api.HoldAtMost(n.Server, 800)
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, ""), http.StatusTooManyRequests, "too_many_requests")
	apitest.MustProblem(t, apitest.Call(t, n, "POST", "/v1/ns/a/batch", token, `{"operations":[{"op":"get","key":"K"}]}`), http.StatusTooManyRequests, "too_many_requests")
}

// Over HTTP/1.1 many clients send their whole body before they read. The 413
// reaches them, and the connection stays for the next request.
func TestTooLargeReachesWhoSendsFirst(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.AllVerbs, "")
	conn, err := tls.Dial("tcp", strings.TrimPrefix(n.URL, "https://"), &tls.Config{RootCAs: n.Roots, NextProtos: []string{"http/1.1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	answers := bufio.NewReader(conn)
	for _, c := range []struct {
		header       string
		size, status int
	}{
		{"", dsv.MaxValue + 1, http.StatusRequestEntityTooLarge},
		{"", 8 << 20, http.StatusRequestEntityTooLarge},
		{"", 1, http.StatusOK},
		{"Expect: 100-continue\r\n", dsv.MaxValue + 1, http.StatusRequestEntityTooLarge}, // ends the connection: the body may still come
	} {
		head := fmt.Sprintf("PUT /v1/ns/a/secrets/K?upsert=true HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n"+
			"Content-Type: application/octet-stream\r\nContent-Length: %d\r\n%s\r\n", token, c.size, c.header)
		body := make([]byte, c.size)
		if c.header != "" {
			body = nil
		}
		if _, err := conn.Write(append([]byte(head), body...)); err != nil {
			t.Fatalf("%d bytes: %v", c.size, err)
		}
		r, err := http.ReadResponse(answers, nil)
		if err != nil {
			t.Fatalf("%d bytes: %v", c.size, err)
		}
		_, _ = io.Copy(io.Discard, r.Body)
		if r.StatusCode != c.status || r.Close != (c.header != "") {
			t.Errorf("%d bytes %s: status %d, want %d; the connection ends: %v", c.size, c.header, r.StatusCode, c.status, r.Close)
		}
	}
}

func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
