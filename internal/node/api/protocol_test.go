package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// plain is a second protocol under /v1/, with its own token header, names and form of errors.
// /v1/a/plain/b/K is the key K in the namespace a/b.
type plain struct{}

func (plain) Routes() []api.Route {
	const pattern = "/v1/{mount}/plain/*"
	return []api.Route{
		{Method: "GET", Pattern: pattern, Guard: api.Secret, Verbs: auth.Read, Handle: plainGet},
		{Method: "POST", Pattern: pattern, Guard: api.Secret, Verbs: auth.Create, Write: true, Handle: plainCreate},
		{Method: "GET", Pattern: "/v1/{mount}/unguarded", Handle: plainGet},
	}
}

func (plain) Token(h http.Header) (string, bool) {
	return h.Get("X-Plain-Token"), len(h["X-Plain-Token"]) == 1
}

func (plain) ParsePath(c *api.Call) (dsv.Path, error) {
	if c.Route.Guard != api.Secret {
		return dsv.Path{}, nil
	}
	full := c.Param("mount") + "/" + c.Param("*")
	i := strings.LastIndex(full, "/")
	return dsv.ParsePath(full[:i], full[i+1:])
}

func (plain) WriteError(c *api.Call, e *dsv.Error) {
	_ = c.Send(e.Kind.Status(), "text/plain", []byte("error: "+e.Code))
}

func plainGet(c *api.Call) error {
	f, err := c.Gateway.Secrets.Get(c.Context(), c.Session, c.Path, dsv.ReadOptions{})
	if err != nil {
		return err
	}
	defer f.Value.Wipe()
	return c.Send(http.StatusOK, "text/plain", f.Value.Reveal())
}

func plainCreate(c *api.Call) error {
	value, err := c.ReadBody(8, "value")
	if err != nil {
		return err
	}
	defer value.Wipe()
	op := dsv.Op{Kind: dsv.OpCreate, Key: c.Path.Key, Value: value}
	if _, err := c.Gateway.Secrets.Write(c.Context(), c.Session, c.Path.NS, op, gateway.Meta{}); err != nil {
		return err
	}
	return c.SendEmpty(http.StatusNoContent)
}

// timingOut lets each write pass its deadline.
type timingOut struct{ api.Secrets }

func (timingOut) Write(context.Context, *gateway.Session, dsv.Namespace, dsv.Op, gateway.Meta) (dsv.Written, error) {
	return dsv.Written{}, context.DeadlineExceeded
}

func withPlain(c *api.Config) { c.Protocols = append(c.Protocols, plain{}) }

func wantPlain(t *testing.T, r apitest.Reply, status int, text string) {
	t.Helper()
	if r.StatusCode != status || r.Text != text || r.Header.Get("X-Request-Id") == "" {
		t.Errorf("%s %s: %d %q, want %d %q", r.Request.Method, r.Request.URL.Path, r.StatusCode, r.Text, status, text)
	}
}

func TestASecondProtocolPassesTheSamePipeline(t *testing.T) {
	n := apitest.Serve(t, withPlain)
	token := n.Token(auth.AllVerbs, "a")
	own := "X-Plain-Token: " + token
	const url, native = "/v1/a/plain/b/K", "/v1/ns/a%2Fb/secrets/K"

	// Both protocols see one secret. Only the native one refuses unknown parameters.
	wantPlain(t, apitest.Call(t, n, "POST", url, "", "value", own), 204, "")
	wantPlain(t, apitest.Call(t, n, "GET", url+"?x=1", "", "", own), 200, "value")
	wantPlain(t, apitest.Call(t, n, "GET", native, token, "", "Accept: application/octet-stream"), 200, "value")

	// Each reads only its own header, and writes errors in its own form.
	wantPlain(t, apitest.Call(t, n, "GET", url, token, ""), 401, "error: unauthenticated")
	apitest.MustProblem(t, apitest.Call(t, n, "GET", native, "", "", own), 401, dsv.CodeUnauthenticated)
	wantPlain(t, apitest.Call(t, n, "GET", "/v1/a/plain/.K", "", "", own), 400, "error: invalid")
	wantPlain(t, apitest.Call(t, n, "GET", "/v1/other/plain/K", "", "", own), 403, "error: denied")
	wantPlain(t, apitest.Call(t, n, "GET", "/v1/a/unguarded", "", "", own), 403, "error: denied")
	wantPlain(t, apitest.Call(t, n, "POST", url, "", "too long a value", own), 413, "error: too_large")
	wantPlain(t, apitest.Call(t, n, "PUT", url, "", "", own), 405, "error: method_not_allowed")
	apitest.MustProblem(t, apitest.Call(t, n, "PATCH", native, token, ""), 405, dsv.CodeMethodNotAllowed)
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/a/b", token, ""), 400, dsv.CodeNoRoute)

	const series = `dsv_http_request_duration_seconds_count{code="204",method="POST",route="/v1/{mount}/plain/*"} 1`
	if r := apitest.Call(t, n, "GET", "/metrics", token, ""); !strings.Contains(r.Text, series) {
		t.Errorf("the metrics lack %s", series)
	}

	n.Gateway.Secrets = timingOut{n.Gateway.Secrets}
	wantPlain(t, apitest.Call(t, n, "POST", url, "", "value", own), 504, "error: outcome_unknown")
	n.Sealed.Store(new("the node has stopped"))
	wantPlain(t, apitest.Call(t, n, "GET", url, "", "", own), 503, "error: sealed")
}

func TestProtocolsShareACallersQuota(t *testing.T) {
	n := apitest.Serve(t, func(c *api.Config) {
		withPlain(c)
		c.MaxInFlight = 1
	})
	token := n.Token(auth.AllVerbs, "")
	inside, end, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		r := httptest.NewRequest("POST", "/v1/a/plain/K", stalledBody{func() { close(inside) }, end})
		r.Header.Set("X-Plain-Token", token)
		n.Server.Handler().ServeHTTP(httptest.NewRecorder(), r)
	}()
	<-inside
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/cluster", token, ""), 429, dsv.CodeTooMany)
	close(end)
	<-done
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/v1/cluster", token, ""), 200)
}

func TestARouteBelongsToOneProtocol(t *testing.T) {
	defer func() {
		if p := recover(); !strings.Contains(fmt.Sprint(p), "two routes for GET /v1/{mount}/plain/*") {
			t.Errorf("New ended with %v", p)
		}
	}()
	api.New(api.Config{Protocols: []api.Protocol{plain{}, plain{}}, Log: slog.New(slog.DiscardHandler)})
}
