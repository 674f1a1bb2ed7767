package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// Who has two tokens holds bodies back, with them and without. A revocation must get through.
func TestARevocationGetsThrough(t *testing.T) {
	n := apitest.Serve(t, nil)
	api.HoldAtMost(n.Server, 1<<20)
	hold := func(path, token string, size int) {
		body, send := io.Pipe()
		t.Cleanup(func() { _ = send.Close() })
		r := httptest.NewRequest("POST", path, body)
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+token)
		go func() { n.Server.Handler().ServeHTTP(httptest.NewRecorder(), r); _ = body.Close() }()
		for range size / 32 {
			if _, err := send.Write([]byte(strings.Repeat(" ", 32))); err != nil {
				t.Fatal("the attacker was refused")
			}
		}
		_, _ = send.Write(nil) // all before is counted
	}
	hold("/v1/ns/a/batch", n.Token(auth.Read, "a"), 512<<10-64)
	hold("/v1/ns/a/batch", n.Token(auth.Read, "a"), 256<<10-64)
	hold("/v1/settings", "", 64<<10)
	hold("/v1/settings", "", 64<<10)
	r := apitest.Call(t, n, "POST", "/v1/settings", "", `{"type":"token","id":"0123456789abcdef","revision":2,"author":"operator","signature":"`+strings.Repeat("A", 86)+`=="}`)
	if r.StatusCode == http.StatusTooManyRequests {
		t.Errorf("it is refused before its signature is looked at: %s", r.Text)
	}
}
