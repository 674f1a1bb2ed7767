package oidc_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/oidc"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func start(t *testing.T) (*issuer.Issuer, oidc.Config) {
	i := issuer.Start(t)
	i.ServeUser(issuer.Claims{"sub": "bea"})
	cfg := oidc.Config{URL: i.URL, ClientID: "dsv", CAFile: filepath.Join(t.TempDir(), "ca.pem")}
	if err := os.WriteFile(cfg.CAFile, []byte(i.CA), 0o600); err != nil {
		t.Fatal(err)
	}
	return i, cfg
}

func TestAForeignCallbackEndsNothing(t *testing.T) {
	i, cfg := start(t)
	p, err := oidc.Discover(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	get := func(address string, want int) {
		resp, err := i.Client().Get(address)
		if err != nil || resp.Body.Close() != nil || resp.StatusCode != want {
			t.Errorf("%s: %v, %v", address, resp, err)
		}
	}
	var browser sync.WaitGroup
	tokens, err := p.Browser(t.Context(), 0, func(address string) {
		browser.Go(func() {
			parsed, _ := url.Parse(address)
			get(parsed.Query().Get("redirect_uri")+"?state=other&code=other", http.StatusBadRequest)
			get(address, http.StatusOK)
		})
	})
	browser.Wait()
	if err != nil {
		t.Fatal(err)
	}
	if next, err := p.Refresh(t.Context(), tokens.Refresh); err != nil || next.Refresh == tokens.Refresh {
		t.Errorf("the refresh token was not replaced: %v", err)
	}
	if _, err := p.Refresh(t.Context(), tokens.Refresh); err == nil || !strings.Contains(err.Error(), "invalid_grant") {
		t.Errorf("with a used refresh token: %v", err)
	}
}

func TestWrongDocumentsAreRefused(t *testing.T) {
	for field, want := range map[string]string{"issuer": "names a different issuer", "token_endpoint": "not https", "authorization_endpoint": "not https"} {
		i, cfg := start(t)
		i.Advertise(field, strings.Replace(i.URL, "https", "http", 1))
		if _, err := oidc.Discover(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestARevokedRefreshTokenIsDead(t *testing.T) {
	t.Parallel()
	i, cfg := start(t)
	p, err := oidc.Discover(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := p.Device(t.Context(), func(address, _ string) {
		if resp, err := i.Client().Get(address); err != nil || resp.Body.Close() != nil {
			t.Fatal(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	cfg.ClientSecret = "taken only in the form"
	for endpoint, want := range map[string]string{
		"": "no revocation endpoint",
		strings.Replace(i.URL, "https", "http", 1): "not https",
		i.URL + "/nothing":                         "404",
		i.URL + "/revoke":                          "<nil>",
	} {
		i.Advertise("revocation_endpoint", endpoint)
		if err := oidc.Revoke(t.Context(), cfg, tokens.Refresh); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("at %q: %v", endpoint, err)
		}
	}
	if _, err := p.Refresh(t.Context(), tokens.Refresh); !strings.Contains(fmt.Sprint(err), "invalid_grant") {
		t.Errorf("with a revoked token: %v", err)
	}
}

func TestAPollGoesOutOnceInTheProvidersStyle(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"client_secret_basic", "client_secret_post"} {
		i, cfg := start(t)
		cfg.ClientSecret = "secret"
		var requests atomic.Int32
		i.Mux.HandleFunc("POST /strict/{step}", func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			_, basic, _ := r.BasicAuth()
			sent := map[string]string{"client_secret_basic": basic, "client_secret_post": r.FormValue("client_secret")}
			if sent[method] != cfg.ClientSecret {
				t.Errorf("%s with %s: %v", r.URL, method, sent)
			}
			if r.PathValue("step") == "token" {
				w.WriteHeader(http.StatusBadRequest)
			}
			fmt.Fprint(w, `{"device_code": "code", "interval": 1}`)
		})
		i.Advertise("device_authorization_endpoint", i.URL+"/strict/device")
		i.Advertise("token_endpoint", i.URL+"/strict/token")
		i.Advertise("token_endpoint_auth_methods_supported", []string{method})
		p, err := oidc.Discover(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Device(t.Context(), func(string, string) {}); err == nil || requests.Load() != 2 {
			t.Errorf("%s: %d requests, %v", method, requests.Load(), err)
		}
	}
}
