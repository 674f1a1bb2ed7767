package v1_test

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// The requests are those of dsvctl at release 0.1, which prints the detail of a problem.
func TestRetiredTokenRoutesNameTheirReplacement(t *testing.T) {
	v := apitest.New()
	n := apitest.Serve(t, v, nil)
	reader := v.Token(auth.Observe, "")
	id := strings.Split(reader, ".")[1]
	for _, tt := range []struct{ method, path, body, command, allow string }{
		{"POST", "/v1/tokens", `{"name":"ci","prefixes":["a"],"verbs":["read"]}`, "dsvctl token create", "GET"},
		{"DELETE", "/v1/tokens/" + id, "", "dsvctl token revoke", ""},
	} {
		for _, token := range []string{"", "garbage", reader, v.Token(auth.Admin, "")} {
			r := apitest.Call(t, n, tt.method, tt.path, token, tt.body)
			p := apitest.MustProblem(t, r, 405, dsv.CodeMethodNotAllowed)
			namesBoth := strings.Contains(p.Detail, tt.command) && strings.Contains(p.Detail, "POST /v1/settings")
			if !namesBoth || len(p.Detail) >= 200 {
				t.Errorf("%s %s: %q", tt.method, tt.path, p.Detail)
			}
			if allow := r.Header["Allow"]; len(allow) != 1 || allow[0] != tt.allow {
				t.Errorf("%s %s: Allow is %q", tt.method, tt.path, allow)
			}
		}
	}
	if calls := v.Count(""); calls != 0 {
		t.Errorf("%d calls reached the gateway", calls)
	}
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/v1/tokens", reader, ""), 200)
}

func TestRetiredRoutesAreNotOffered(t *testing.T) {
	n := apitest.Serve(t, apitest.New(), nil)
	r := apitest.Call(t, n, "PUT", "/v1/tokens", "", "")
	apitest.MustProblem(t, r, 405, dsv.CodeMethodNotAllowed)
	if allow := r.Header.Get("Allow"); allow != "GET" {
		t.Errorf("Allow is %q", allow)
	}
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/tokens/0123456789abcdef", "", ""), 404, dsv.CodeNotFound)
}
