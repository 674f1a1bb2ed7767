package client

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// hangingNodes is a cluster in which a node does what its name says.
type hangingNodes struct{ calls atomic.Int32 }

func (n *hangingNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	n.calls.Add(1)
	switch r.URL.Hostname() {
	case "hangs":
		<-r.Context().Done()
		return nil, r.Context().Err()
	case "off":
		return nil, errors.New("connection refused")
	case "slow":
		time.Sleep(3 * time.Second)
	}
	w := httptest.NewRecorder()
	w.Header().Set("DSV-Code", "ok")
	return w.Result(), nil
}

func TestHedgedReads(t *testing.T) {
	for _, c := range []struct {
		op    string
		nodes []string
		calls int32
		took  time.Duration
	}{
		{"get", []string{"works", "works"}, 1, 0},
		{"get", []string{"hangs", "off", "hangs", "works", "works"}, 4, 2 * time.Second},
		{"get", []string{"slow", "hangs"}, 2, 3 * time.Second},
		{"watch", []string{"slow", "works"}, 1, 3 * time.Second},
		{"put", []string{"slow", "works"}, 1, 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes hangingNodes
			client, err := New(Config{Endpoints: c.nodes, HedgeAfter: time.Second, HTTPClient: &http.Client{Transport: &nodes}})
			if err != nil {
				t.Fatal(err)
			}
			q := newReadCall(c.op, http.MethodGet, "", "/")
			q.read = c.op != "put"
			if c.op == "watch" {
				q = newWatchCall("", "/")
			}
			began := time.Now()
			_, err = client.do(t.Context(), q)
			if err != nil || nodes.calls.Load() != c.calls || time.Since(began) != c.took {
				t.Errorf("%+v: %d calls in %s, %v", c, nodes.calls.Load(), time.Since(began), err)
			}
		})
	}
}
