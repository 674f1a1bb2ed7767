package v1_test

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// valueRecorder keeps the values that it is given, not copies of them.
type valueRecorder struct {
	api.Secrets
	mu    sync.Mutex
	given []dsv.Secret
}

func (w *valueRecorder) note(s dsv.Secret) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.given = append(w.given, s)
}

func (w *valueRecorder) Write(ctx context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, m gateway.Meta) (dsv.Written, error) {
	w.note(op.Value)
	return w.Secrets.Write(ctx, s, ns, op, m)
}

func (w *valueRecorder) Batch(ctx context.Context, s *gateway.Session, ns dsv.Namespace, ops []dsv.Op, m gateway.Meta) (dsv.BatchResult, error) {
	for _, op := range ops {
		w.note(op.Value)
	}
	return w.Secrets.Batch(ctx, s, ns, ops, m)
}

// A value that was written is not left in the node's memory, whatever became of
// the write.
func TestWrittenValuesAreWiped(t *testing.T) {
	n := apitest.Serve(t, nil)
	w := &valueRecorder{Secrets: n.Gateway.Secrets}
	n.Gateway.Secrets = w
	token := n.Token(auth.AllVerbs, "")
	const secrets, raw = "/v1/ns/app/secrets/", "Content-Type: application/octet-stream"
	for _, x := range []struct {
		method, path, body, header string
		status                     int
	}{
		{"POST", secrets + "A", "plain", raw, http.StatusCreated},
		{"POST", secrets + "A", "plain", raw, http.StatusConflict},
		{"POST", secrets + "B", `{"text":"plain"}`, "", http.StatusCreated},
		{"PUT", secrets + "B", `{"value":"cGxhaW4="}`, "", http.StatusOK},
		{"POST", "/v1/ns/app/batch", `{"operations":[{"op":"create","key":"C","text":"plain"},{"op":"put","key":"A","text":"plain"}]}`, "", http.StatusOK},
		{"POST", "/v1/ns/app/batch", `{"operations":[{"op":"create","key":"C","text":"plain"}]}`, "", http.StatusConflict},
	} {
		var header []string
		if x.header != "" {
			header = append(header, x.header)
		}
		if r := apitest.Call(t, n, x.method, x.path, token, x.body, header...); r.StatusCode != x.status {
			t.Fatalf("%s %s: %d %s", x.method, x.path, r.StatusCode, r.Text)
		}
	}
	n.Server.Shutdown(t.Context()) // a handler ends after its answer
	if len(w.given) != 7 {
		t.Fatalf("%d values came through", len(w.given))
	}
	for i, s := range w.given {
		if s.Len() != len("plain") || !bytes.Equal(s.Reveal(), make([]byte, s.Len())) {
			t.Errorf("value %d is still there after the answer", i)
		}
	}
}
