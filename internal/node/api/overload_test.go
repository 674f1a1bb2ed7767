package api_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// beginUploads starts writes of the largest value, which stall after a part of their bodies until end is called.
func beginUploads(n *apitest.Node, token string, count int) (end func()) {
	ended := make(chan struct{})
	var stalled, all sync.WaitGroup
	stalled.Add(count)
	for range count {
		all.Go(func() {
			stall := sync.OnceFunc(stalled.Done)
			defer stall()
			body := io.MultiReader(strings.NewReader(strings.Repeat("v", 64<<10)), stalledBody{stall, ended})
			r := httptest.NewRequest("PUT", "/v1/ns/a/secrets/K?upsert=true", body)
			r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/octet-stream"}}
			r.ContentLength = dsv.MaxValue
			n.Server.Handler().ServeHTTP(httptest.NewRecorder(), r)
		})
	}
	stalled.Wait()
	return func() {
		close(ended)
		all.Wait()
	}
}

// A client that sends its whole body before it reads gets the refusal, and can use the connection again.
func TestAnOverloadedNodeRefusesAndKeepsTheConnection(t *testing.T) {
	for name, tt := range map[string]struct{ maxInFlight, uploads int }{
		"too many bytes":    {apitest.MaxInFlight, 32},
		"too many requests": {4, 2},
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.Serve(t, func(c *api.Config) { c.MaxInFlight = tt.maxInFlight })
			busy, other := n.Token(auth.AllVerbs, ""), n.Token(auth.AllVerbs, "")
			conn, err := tls.Dial("tcp", strings.TrimPrefix(n.URL, "https://"), &tls.Config{RootCAs: n.Roots})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			responses := bufio.NewReader(conn)
			put := func(token string, want int) {
				t.Helper()
				_, _ = fmt.Fprintf(conn, "PUT /v1/ns/a/secrets/K?upsert=true HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n"+
					"Content-Type: application/octet-stream\r\nContent-Length: %d\r\n\r\n%s", token, dsv.MaxValue, make([]byte, dsv.MaxValue))
				r, err := http.ReadResponse(responses, nil)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.Copy(io.Discard, r.Body)
				saysWhen := r.Header.Get("Retry-After") != ""
				if r.StatusCode != want || r.Close || saysWhen != (want == http.StatusTooManyRequests) {
					t.Errorf("status %d, want %d; headers %v", r.StatusCode, want, r.Header)
				}
			}
			end := beginUploads(n, busy, tt.uploads)
			put(busy, http.StatusTooManyRequests)
			put(other, http.StatusOK)
			end()
			put(busy, http.StatusOK)
		})
	}
}
