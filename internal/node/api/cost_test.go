package api_test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// A signed request counts as unauthenticated until it is read, so its size is limited.
func TestTheLargestTokenArrives(t *testing.T) {
	var list []string
	for i := range auth.MaxPrefixes {
		list = append(list, fmt.Sprintf("%064d", i)+strings.Repeat("/"+strings.Repeat("b", 64), 7))
	}
	s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: list, Verbs: []string{"read"}})
	if err != nil {
		t.Fatal(err)
	}
	s.Author = "0123456789abcdef"
	b, _ := json.Marshal(auth.ToAPISetting(s))
	if r := apitest.Call(t, apitest.Serve(t, nil), "POST", "/v1/settings", "", string(b)); strings.Contains(r.Text, "did not arrive") {
		t.Errorf("%d bytes: %s", len(b), r.Text)
	}
}

func TestAnEncInATextKeepsTheLimitOfValues(t *testing.T) {
	n := apitest.Serve(t, func(c *api.Config) { c.MaxValue = 100 })
	for size, want := range map[int]int{100: http.StatusOK, 101: http.StatusRequestEntityTooLarge} {
		body := fmt.Sprintf(`{"text": "B%d=enc('%s')"}`, size, strings.Repeat("x", size))
		if r := apitest.Call(t, n, "POST", "/v1/ns/a/env", n.Token(auth.AllVerbs, ""), body); r.StatusCode != want {
			t.Errorf("%d bytes: %d %s", size, r.StatusCode, r.Text)
		}
	}
}

// A caller gets no more of a node's time by sending more bodies at once, or thousands of headers.
func TestWhatOneTokenSendsIsBounded(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.Read, "a")
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}, MaxIdleConnsPerHost: 10}}
	defer c.CloseIdleConnections()
	post := func(body []byte, headers int) int {
		r, _ := http.NewRequest("POST", n.URL+"/v1/ns/a/batch", bytes.NewReader(body))
		r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		for i := range headers {
			r.Header.Set(fmt.Sprint("h", i), "")
		}
		resp, err := c.Do(r)
		if err != nil {
			t.Error(err)
			return 0
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	if few, many := post(nil, 90), post(nil, 100); few != http.StatusBadRequest || many != http.StatusRequestEntityTooLarge {
		t.Errorf("few headers: %d, many: %d", few, many)
	}
	var sent atomic.Int64
	var wg sync.WaitGroup
	began, body := time.Now(), make([]byte, 1<<20)
	for range 10 {
		wg.Go(func() {
			for ; time.Since(began) < time.Second; sent.Add(1) {
				post(body, 0)
			}
		})
	}
	wg.Wait()
	if rate := float64(sent.Load()) / time.Since(began).Seconds(); rate > 30 {
		t.Errorf("%.0f MiB a second", rate)
	}
}
