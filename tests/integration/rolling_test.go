package integration

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/long"
)

// TestRollingRestart: all nodes are restarted, one after the other, behind a balancer that
// knows nothing but /readyz. Clients that try nothing twice lose no request.
func TestRollingRestart(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	w.healthy(t)
	front := w.balancer(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var asked atomic.Int64
	var wg sync.WaitGroup
	for c := range 8 {
		if _, err := w.at[c%5].Create(ctx, pathOf(t, "rolling", fmt.Sprintf("KEY-%d", c)), secret("0"), nil); err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			a := w.asker(t)
			for i := 0; ctx.Err() == nil; i++ {
				asked.Add(1)
				if err := a.once(front, c, i); err != nil {
					t.Errorf("%s client %d: %v", time.Now().Format("05.000"), c, err)
				}
			}
		})
	}
	for i := range w.Nodes() {
		before := asked.Load()
		t.Logf("%s stop %s", time.Now().Format("05.000"), nodeNo(i))
		if err := w.Node(i).Stop(); err != nil {
			t.Error(err)
		}
		t.Logf("%s start %s", time.Now().Format("05.000"), nodeNo(i))
		if err := w.Node(i).Start(); err != nil {
			t.Fatal(err)
		}
		w.ready(t, i)
		t.Logf("%s ready %s", time.Now().Format("05.000"), nodeNo(i))
		if asked.Load() < before+50 {
			t.Errorf("only %d requests while %s restarted", asked.Load()-before, nodeNo(i))
		}
	}
	cancel()
	wg.Wait()
	t.Logf("%d requests", asked.Load())
}

// once writes or reads a secret, on one connection or not at all.
func (a *asker) once(front string, client, i int) error {
	url := fmt.Sprintf("https://%s/v1/ns/rolling/secrets/KEY-%d", front, client)
	method, body := http.MethodPut, io.Reader(strings.NewReader(fmt.Sprintf(`{"text": "%d"}`, i)))
	if i%2 == 1 {
		method, body = http.MethodGet, nil
	}
	tries := 0
	ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { tries++ }})
	r, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+a.token)
	r.Header.Set("Content-Type", "application/json")
	resp, err := a.h.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode >= 300 || tries > 1) {
		err = fmt.Errorf("%s: %s after %d tries: %s", method, resp.Status, tries, answer)
	}
	return err
}

// balancer passes connections on to nodes that are ready, and looks at each ten times a
// second.
func (w *world) balancer(t *testing.T) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	ready := make([]atomic.Bool, w.Nodes())
	h := &http.Client{Transport: &http.Transport{TLSClientConfig: w.Roots(), DisableKeepAlives: true}, Timeout: time.Second}
	for i := range ready {
		look := func() {
			resp, err := h.Get(w.Endpoint(i) + "/readyz")
			if err == nil {
				_ = resp.Body.Close()
			}
			ready[i].Store(err == nil && resp.StatusCode == http.StatusOK)
		}
		look()
		wg.Go(func() {
			for tick := time.NewTicker(100 * time.Millisecond); t.Context().Err() == nil; <-tick.C {
				look()
			}
		})
	}
	wg.Go(func() {
		for next := 0; ; next++ {
			in, err := l.Accept()
			if err != nil {
				return
			}
			for try := 0; !ready[next%len(ready)].Load() && try < len(ready); try++ {
				next++
			}
			out, err := net.Dial("tcp", strings.TrimPrefix(w.Endpoint(next%len(ready)), "https://"))
			if err != nil {
				_ = in.Close()
				continue
			}
			pass := func(to, from net.Conn) {
				_, _ = io.Copy(to, from)
				_ = to.Close()
			}
			go pass(in, out)
			go pass(out, in)
		}
	})
	return l.Addr().String()
}
