package api_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// TestErrorsOfTheVault maps every kind through the one table and hides causes.
func TestErrorsOfTheVault(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.AllVerbs, "")
	secret := errors.New("badger: key team-a/hunter2")
	for _, tt := range []struct {
		err    *dsv.Error
		status int
		want   dsv.Problem
	}{
		{&dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotEnoughShards, Detail: "2 of 3 holders answered", Have: 2, Need: 3, Silent: []string{"n1", "n4"}, RetryAfter: 250 * time.Millisecond, Err: secret},
			503, dsv.Problem{Code: dsv.CodeNotEnoughShards, Detail: "2 of 3 holders answered", Have: new(2), Need: 3, Silent: []string{"n1", "n4"}, RetryAfter: .25}},
		{&dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotEnoughShards, Need: 3},
			503, dsv.Problem{Code: dsv.CodeNotEnoughShards, Detail: "not_enough_shards", Have: new(0), Need: 3}},
		{&dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeWriteQuorum, Detail: "x", Phase: dsv.PhaseWriting},
			503, dsv.Problem{Code: dsv.CodeWriteQuorum, Detail: "x", Phase: "writing"}},
		{&dsv.Error{Kind: dsv.KindUnknownOutcome, Code: dsv.CodeOutcomeUnknown, Detail: "x", Operation: "op1"},
			504, dsv.Problem{Code: dsv.CodeOutcomeUnknown, Detail: "x", Operation: "op1"}},
		{&dsv.Error{Kind: dsv.KindDiskFull, Code: dsv.CodeDiskFull, Detail: "x"}, 507, dsv.Problem{Code: dsv.CodeDiskFull, Detail: "x"}},
		{&dsv.Error{Kind: dsv.KindUnprocessable, Code: dsv.CodeIdempotencyReuse, Detail: "x"}, 422, dsv.Problem{Code: dsv.CodeIdempotencyReuse, Detail: "x"}},
		{&dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, Detail: "x", RetryAfter: 3 * time.Second}, 429, dsv.Problem{Code: dsv.CodeTooMany, Detail: "x", RetryAfter: 3}},
		{&dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeDenied, Detail: "because of rule 7", Err: secret}, 403, dsv.Problem{Code: dsv.CodeDenied, Detail: "this token lacks the right for this operation in this namespace"}},
		{&dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Field: "env", Detail: "has faults", Faults: []dsv.Fault{{Line: 3, Name: "A", Code: "not_found", Detail: "is missing"}}},
			400, dsv.Problem{Code: dsv.CodeInvalid, Field: "env", Detail: "env has faults", Faults: []dsv.Fault{{Line: 3, Name: "A", Code: "not_found", Detail: "is missing"}}}},
		{&dsv.Error{Kind: dsv.KindInternal, Code: dsv.CodeInternal, Detail: "row hunter2", Err: secret},
			500, dsv.Problem{Code: dsv.CodeInternal, Detail: "an internal error occurred; search the node's log for the request id"}},
	} {
		n.FailWith(tt.err)
		r := apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, "")
		p := apitest.MustProblem(t, r, tt.status, tt.err.Code)
		tt.want.Type, tt.want.Title, tt.want.Status, tt.want.RequestID = "urn:dsv:problem:"+string(tt.err.Code), p.Title, tt.status, p.RequestID
		if diff := cmp.Diff(tt.want, p); diff != "" || p.Title == "" {
			t.Errorf("%s: %s", tt.err.Code, diff)
		}
		if strings.Contains(r.Text, "hunter2") {
			t.Errorf("a cause leaked: %s", r.Text)
		}
		if (r.Header.Get("Retry-After") != "") != (tt.err.RetryAfter > 0) {
			t.Errorf("Retry-After %q", r.Header.Get("Retry-After"))
		}
	}
	n.FailWith(errors.New("plain"))
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, ""), 500, "internal")
	n.FailWith(context.DeadlineExceeded)
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, ""), 503, "not_ready")
	apitest.MustProblem(t, apitest.Call(t, n, "PUT", "/v1/ns/a/secrets/K", token, `{"text":""}`), 504, "outcome_unknown")
	n.Intercept(func(*api.Call, func(*api.Call) error) error { panic("secret hunter2") })
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, ""), 500, "internal")
}

func TestInFlightIsBounded(t *testing.T) {
	n := apitest.Serve(t, func(c *api.Config) { c.MaxInFlight = 1 })
	token := n.Token(auth.AllVerbs, "")
	inside, end, first := make(chan struct{}), make(chan struct{}), make(chan refusal)
	go func() {
		r := httptest.NewRequest("POST", "/v1/ns/a/batch", stalledBody{func() { close(inside) }, end})
		r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		w := httptest.NewRecorder()
		n.Server.Handler().ServeHTTP(w, r)
		first <- refusal{status: w.Code}
	}()
	<-inside
	r := apitest.Call(t, n, "GET", "/v1/cluster", token, "")
	apitest.MustProblem(t, r, 429, "too_many_requests")
	if r.Header.Get("Retry-After") != "1" {
		t.Errorf("Retry-After %q", r.Header.Get("Retry-After"))
	}
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/livez", "", ""), 200)
	close(end)
	if got := <-first; got.status != 400 {
		t.Errorf("the first: %d", got.status)
	}
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/v1/tokens", token, ""), 200)
}

func TestVaultGetsADeadline(t *testing.T) {
	var left time.Duration
	n := apitest.Serve(t, func(c *api.Config) { c.RequestTimeout = time.Minute })
	n.Intercept(func(c *api.Call, handle func(*api.Call) error) error {
		end, _ := c.Context().Deadline()
		left = time.Until(end)
		return handle(c)
	})
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/v1/cluster", n.Token(auth.Observe, ""), ""), 200)
	if left <= 50*time.Second || left > time.Minute {
		t.Errorf("the vault has %v", left)
	}
}

func TestOtherMethodsAndPaths(t *testing.T) {
	n := apitest.Serve(t, nil)
	r := apitest.Call(t, n, "PATCH", "/v1/ns/a%2Fb/secrets/K", "", "")
	apitest.MustProblem(t, r, 405, "method_not_allowed")
	if got := r.Header.Get("Allow"); got != "GET, HEAD, POST, PUT, DELETE" {
		t.Errorf("Allow %q", got)
	}
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/ns/a/b/secrets/K", "", ""), 400, "path_decoded")
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/", "", ""), 404, "no_route")
}

func TestMetricsNameNoSecrets(t *testing.T) {
	n := apitest.Serve(t, nil)
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/hidden-ns/secrets/HIDDEN_KEY", n.Token(auth.AllVerbs, ""), `{"text":"x"}`), 201)
	r := apitest.Call(t, n, "GET", "/metrics", n.Token(auth.Observe, ""), "")
	apitest.MustStatus(t, r, 200)
	if !strings.Contains(r.Text, `dsv_http_request_duration_seconds_count{code="201",method="POST",route="/v1/ns/{ns}/secrets/{key}"} 1`) {
		t.Errorf("no duration in %s", r.Text)
	}
	if strings.Contains(r.Text, "hidden") || strings.Contains(r.Text, "HIDDEN") {
		t.Error("a name stands in the metrics")
	}
	if strings.Contains(r.Text, "bytes_total") {
		t.Error("a count of the bytes allocated or sent tells how long values are")
	}
}

func TestReadyz(t *testing.T) {
	good := true
	n := apitest.Serve(t, func(c *api.Config) {
		c.Checks = func(string) []api.Check {
			return []api.Check{{Name: "log", OK: good, Reason: "silent for 3 s"}, {Name: "store", OK: true}}
		}
	})
	for _, tt := range []struct {
		path, body string
		good       bool
		status     int
	}{
		{"/readyz", "ok\n", true, 200},
		{"/readyz?verbose", "[+]seal ok\n[+]log ok, but silent for 3 s\n[+]store ok\nok\n", true, 200},
		{"/readyz", "[+]seal ok\n[-]log failed: silent for 3 s\n[+]store ok\nnot ready\n", false, 503},
	} {
		good = tt.good
		r := apitest.Call(t, n, "GET", tt.path, "", "")
		if r.StatusCode != tt.status || r.Text != tt.body {
			t.Errorf("%s: %d %q", tt.path, r.StatusCode, r.Text)
		}
	}
}
