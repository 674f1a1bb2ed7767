package v1_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// Events come as they happen, a stream can go on from an id, and it ends when its token is revoked.
func TestEvents(t *testing.T) {
	n := apitest.Serve(t, nil)
	token, watcher := n.Token(auth.AllVerbs, ""), n.Token(auth.Watch, "a")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	watch := func(id string) func(prefix string) string {
		r, _ := http.NewRequestWithContext(ctx, "GET", n.URL+"/v1/ns/a/watch?prefix=K", nil)
		r.Header = http.Header{"Authorization": {"Bearer " + watcher}, "Last-Event-Id": {id}}
		resp, err := (&http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}}).RoundTrip(r)
		if err != nil || resp.Header.Get("Content-Type") != "text/event-stream" {
			t.Fatal(resp, err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		lines := bufio.NewScanner(resp.Body)
		return func(prefix string) string {
			for lines.Scan() {
				if rest, ok := strings.CutPrefix(lines.Text(), prefix); ok {
					return rest
				}
			}
			return ""
		}
	}
	next := watch("")
	first := next("id: ")
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/a/secrets/OTHER", token, `{"text":"x"}`), 201)
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/a/secrets/K", token, `{"text":"x"}`), 201)
	for _, next := range []func(string) string{next, watch(first)} {
		if got := next("data: "); got != `{"key":"K","version":1}` {
			t.Errorf("the event is %s", got)
		}
	}
	n.Revoke(watcher)
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/a/secrets/K2", token, `{"text":"x"}`), 201)
	if got := next("data: "); got != "" || ctx.Err() != nil {
		t.Errorf("after the revocation: %s, %v", got, ctx.Err())
	}
}

func TestAcceptChoosesTheFormOfAWatch(t *testing.T) {
	const poll, stream = "application/json", "text/event-stream"
	n := apitest.Serve(t, nil)
	token := n.Token(auth.Watch, "a")
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}, DisableKeepAlives: true}
	for accept, want := range map[string]string{
		"application/json":                          poll,
		"application/json, text/plain, */*":         poll,
		"Application/JSON; charset=utf-8, */*":      poll,
		"application/json,text/event-stream":        poll,
		"text/plain\napplication/json":              poll, // These are two headers.
		"text/event-stream;q=0.5, application/json": poll,
		"":                                    stream,
		"*/*":                                 stream,
		"text/event-stream":                   stream,
		"text/event-stream, application/json": stream,
		"application/json;q=0.5, text/event-stream": stream,
		"application/json;q=0.5, */*":               stream,
		"application/json;q=0":                      stream,
		"application/json-seq":                      stream,
	} {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", n.URL+"/v1/ns/a/watch", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		for line := range strings.Lines(accept) {
			r.Header.Add("Accept", strings.TrimSpace(line))
		}
		resp, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if got := resp.Header.Get("Content-Type"); got != want {
			t.Errorf("Accept %q gets %s, want %s", accept, got, want)
		}
	}
}
