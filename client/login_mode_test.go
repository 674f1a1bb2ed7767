package client

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
)

func TestOnlyAnOrdinaryJWTIsSent(t *testing.T) {
	for _, tc := range []struct {
		audience    string
		status      int // of the answer about the mode
		answer      string
		asked, sent bool
	}{
		{audience: `"dsv"`, sent: true},
		{audience: `["a","b"]`, sent: true},
		{audience: `"dsv-e2e"`},
		{audience: `["prod.dsv-e2e"]`},
		{`"dsv-e2e-tests"`, 200, `{"end_to_end":false}`, true, true},
		{`"assigned"`, 200, `{"end_to_end":true}`, true, false},
		{`"assigned"`, 404, "no such route", true, false},
		{`"assigned"`, 403, "a proxy passes only the routes that it knows", true, false},
		{`"assigned"`, 503, "", true, false},
		{`"assigned"`, 200, "no JSON", true, false},
	} {
		var asked, sent atomic.Bool
		node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if r.URL.Path == "/v1/login" || tc.status == http.StatusOK {
				w.Header().Set("Dsv-Code", "ok")
			}
			if r.URL.Path == "/v1/login" {
				sent.Store(true)
				fmt.Fprint(w, `{"token":"dsv.p.AAAA"}`)
				return
			}
			asked.Store(true)
			w.WriteHeader(tc.status)
			fmt.Fprint(w, tc.answer)
		}))
		defer node.Close()
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
		c, err := New(Config{Endpoints: []string{node.URL}, CAPEM: ca, Once: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		jwt := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"aud":`+tc.audience+`}`)) + ".AAAA"
		_, err = c.Login(t.Context(), dsv.LoginRequest{JWT: dsv.SecretOf([]byte(jwt))})
		if asked.Load() != tc.asked || sent.Load() != tc.sent || (err == nil) != tc.sent {
			t.Errorf("%+v: asked %v, sent %v, got %v", tc, asked.Load(), sent.Load(), err)
		}
	}
}

func TestAPodUsesOnlyTheTokenOfItsMode(t *testing.T) {
	defer func() { podRoot = "" }()
	inPod := func(name string) string { return map[string]string{"KUBERNETES_SERVICE_HOST": "set"}[name] }
	modes := map[string]func(func(string) string, string) JWTSource{"dsv": JWTFromEnv, "dsv-e2e": EndToEndJWTFromEnv}
	for mounted := range modes {
		podRoot = t.TempDir()
		dir := filepath.Join(podRoot, "var/run/secrets", mounted)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		const jwt = "e30.e30.AAAA"
		if err := os.WriteFile(filepath.Join(dir, "token"), []byte(jwt), 0o600); err != nil {
			t.Fatal(err)
		}
		for mode, find := range modes {
			if found := find(inPod, "") != nil; found != (mode == mounted) {
				t.Fatalf("with the token of %s, the mode %s finds one: %v", mounted, mode, found)
			}
		}
		if got, err := modes[mounted](inPod, "").Fetch(t.Context()); string(got.Reveal()) != jwt {
			t.Errorf("%s: got %q, %v", mounted, got.Reveal(), err)
		}
	}
}
