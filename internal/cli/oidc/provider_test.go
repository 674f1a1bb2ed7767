package oidc_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv/internal/cli/oidc"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func start(t *testing.T) (*issuer.Issuer, oidc.Config) {
	i := issuer.Start(t)
	i.ServePerson(issuer.Claims{"sub": "bea"})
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
	for field, want := range map[string]string{"issuer": "is that of", "token_endpoint": "not https", "authorization_endpoint": "not https"} {
		i, cfg := start(t)
		i.Advertise(field, strings.Replace(i.URL, "https", "http", 1))
		if _, err := oidc.Discover(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", field, err)
		}
	}
}
