package client_test

import (
	"context"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// inTurn answers with each of these once, and with the last for ever.
func inTurn(answers ...http.HandlerFunc) http.HandlerFunc {
	var n atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		answers[min(int(n.Add(1)), len(answers))-1](w, r)
	}
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// TestOneAddressIsAskedAgain: with one address a node that restarts costs time and
// no error; a write keeps its key, and one that has none is not repeated blindly.
func TestOneAddressIsAskedAgain(t *testing.T) {
	for _, tt := range []struct {
		name   string
		first  http.HandlerFunc
		call   string
		once   bool
		solved bool
	}{
		{"sealed, read", problem(503, dsv.CodeSealed), "read", false, true},
		{"sealed, write", problem(503, dsv.CodeSealed), "write", false, true},
		{"sealed, token", problem(503, dsv.CodeSealed), "token", false, true},
		{"broken, read", broken, "read", false, true},
		{"broken, write", broken, "write", false, true},
		{"broken, token", broken, "token", false, false},
		{"proxy, read", proxy(502), "read", false, true},
		{"proxy, write", proxy(504), "write", false, true},
		{"proxy, token", proxy(504), "token", false, false},
		{"sealed, once", problem(503, dsv.CodeSealed), "read", true, false},
		{"answered", problem(404, dsv.CodeNotFound), "read", false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := serve(t, inTurn(tt.first, tt.first, good))
			err := calls[tt.call](newClient(t, func(cfg *client.Config) { cfg.Once = tt.once }, f))
			if tt.solved != (err == nil) {
				t.Fatal(err)
			}
			keys, bodies := f.seen()
			want := 1
			if tt.solved {
				want = 3
			}
			if len(keys) != want || keys[0] != keys[want-1] || bodies[0] != bodies[want-1] {
				t.Errorf("%d requests, keys %q", len(keys), keys)
			}
		})
	}
}

// TestWhatIsToldWhenTimeIsOver: a server's error is never hidden behind a deadline,
// and a write that may have had its effect is never called without effect.
func TestWhatIsToldWhenTimeIsOver(t *testing.T) {
	sealed := problem(503, dsv.CodeSealed)
	for _, tt := range []struct {
		name    string
		answers []http.HandlerFunc
		call    string
		kind    dsv.Kind
		code    dsv.Code
		says    string
	}{
		{"read", []http.HandlerFunc{sealed, hang}, "read", dsv.KindUnavailable, dsv.CodeSealed, "HTTP 503"},
		{"write", []http.HandlerFunc{sealed, hang}, "write", dsv.KindUnknownOutcome, client.CodeUnreachable, "another try was answered: x: HTTP 503"},
		{"write, the other way round", []http.HandlerFunc{broken, sealed}, "write", dsv.KindUnknownOutcome, client.CodeUnreachable, "HTTP 503"},
		{"write without effect", []http.HandlerFunc{sealed}, "write", dsv.KindUnavailable, dsv.CodeSealed, "HTTP 503"},
		{"one node sealed", []http.HandlerFunc{problem(503, dsv.CodeLogUnavailable), sealed}, "write", dsv.KindUnavailable, dsv.CodeLogUnavailable, "HTTP 503"},
		{"write settled later", []http.HandlerFunc{broken, problem(409, dsv.CodeExists)}, "write", dsv.KindConflict, dsv.CodeExists, "HTTP 409"},
		{"a proxy settles nothing", []http.HandlerFunc{broken, proxy(404)}, "write", dsv.KindUnknownOutcome, client.CodeUnreachable, "HTTP 404"},
		{"nothing but silence", []http.HandlerFunc{hang}, "read", dsv.KindUnavailable, client.CodeUnreachable, "no answer from"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := serve(t, inTurn(tt.answers...))
			begin := time.Now()
			err := calls[tt.call](newClient(t, func(cfg *client.Config) { cfg.Timeout = time.Second }, f))
			if e := dsv.AsError(err); e == nil || e.Kind != tt.kind || e.Code != tt.code || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("%+v", err)
			}
			if took := time.Since(begin); took > 5*time.Second {
				t.Errorf("it took %v", took)
			}
		})
	}
}

// A permanent fault fails a call at once, and so does a canceled context.
func TestPermanentFaultsFailAtOnce(t *testing.T) {
	f := serve(t, good)
	waited := func(cfg *client.Config) { cfg.Waiting = func(err error) { t.Errorf("it waits after %v", err) } }
	known := newClient(t, waited, f)
	stranger, err := client.New(client.Config{Endpoints: []string{f.URL}, Waiting: func(err error) { t.Errorf("it waits after %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	if err := calls["read"](stranger); dsv.CodeOf(err) != client.CodeUnreachable || !strings.Contains(err.Error(), "certificate") {
		t.Error(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := known.Get(ctx, path, nil); err == nil {
		t.Error("no error")
	}
	sealed := serve(t, problem(503, dsv.CodeSealed))
	if _, err := newClient(t, waited, sealed).Status(context.Background()); dsv.CodeOf(err) != dsv.CodeSealed {
		t.Error(err)
	}
}

// A node takes a write and dies before it answers. All later tries are refused.
func TestLostAnswerStaysUnknown(t *testing.T) {
	for name, x := range map[string]struct {
		kept   bool
		status int
		code   dsv.Code
	}{"new503": {false, 503, dsv.CodeWriteQuorum}, "kept503": {true, 503, dsv.CodeWriteQuorum}, "new507": {false, 507, dsv.CodeDiskFull}, "new400": {false, 400, dsv.CodeInvalid}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var writes atomic.Int32
			s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if r.Method == "GET" {
					w.Header().Set("DSV-Code", "not_found")
					w.WriteHeader(404)
					return
				}
				if writes.Add(1) == 1 {
					panic(http.ErrAbortHandler)
				}
				w.Header().Set("DSV-Code", string(x.code))
				w.WriteHeader(x.status)
			}))
			defer s.Close()
			roots := x509.NewCertPool()
			roots.AddCert(s.Certificate())
			c, _ := client.New(client.Config{Endpoints: []string{s.URL}, RootCAs: roots, Timeout: 2 * time.Second})
			p, _ := dsv.ParsePath("app", "K")
			if x.kept {
				_, _ = c.Get(context.Background(), p, nil)
			}
			_, err := c.Put(context.Background(), p, dsv.SecretOf([]byte("v")), nil)
			if dsv.KindOf(err) != dsv.KindUnknownOutcome {
				t.Errorf("after %d tries: %v: %v", writes.Load(), dsv.KindOf(err), err)
			}
		})
	}
}
