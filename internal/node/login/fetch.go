package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/dial"
)

const (
	fetchTimeout   = 10 * time.Second
	maxHeaderBytes = 64 << 10
)

// fetchKeySet returns the text of an issuer's key set. It uses only HTTPS, and follows no redirect.
func fetchKeySet(ctx context.Context, dialer dial.Func, issuer *auth.Issuer) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	client, err := clientFor(dialer, issuer)
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	url := issuer.JWKSURL
	if issuer.DiscoveryURL != "" {
		url, err = discover(ctx, client, issuer)
		if err != nil {
			return nil, err
		}
	}
	return get(ctx, client, url)
}

func clientFor(dialer dial.Func, issuer *auth.Issuer) (*http.Client, error) {
	trust := &tls.Config{MinVersion: tls.VersionTLS12}
	if issuer.CA != "" {
		trust.RootCAs = x509.NewCertPool()
		if !trust.RootCAs.AppendCertsFromPEM([]byte(issuer.CA)) {
			return nil, errors.New("the issuer's CA has no certificate in PEM form")
		}
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            dialer,
			TLSClientConfig:        trust,
			TLSHandshakeTimeout:    fetchTimeout,
			MaxResponseHeaderBytes: maxHeaderBytes,
		},
	}, nil
}

// discover returns the address of the key set, as the issuer's OIDC discovery document has it.
func discover(ctx context.Context, client *http.Client, issuer *auth.Issuer) (string, error) {
	text, err := get(ctx, client, issuer.DiscoveryURL)
	if err != nil {
		return "", err
	}
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	switch {
	case json.Unmarshal(text, &document) != nil:
		return "", fmt.Errorf("%s is not a discovery document", issuer.DiscoveryURL)
	case issuer.Kind != dsv.IssuerSPIFFE && document.Issuer != issuer.Issuer:
		return "", fmt.Errorf("%s is for the issuer %.200q, not %q", issuer.DiscoveryURL, document.Issuer, issuer.Issuer)
	case !strings.HasPrefix(document.Keys, "https://"):
		return "", fmt.Errorf("%s has no jwks_uri that begins with https://", issuer.DiscoveryURL)
	}
	return document.Keys, nil
}

func get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode/100 == 3:
		return nil, fmt.Errorf("%s answers with a redirect, which is not followed: name the final address", url)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s answers with status %d", url, resp.StatusCode)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, jwt.MaxKeySet+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", url, err)
	case len(text) > jwt.MaxKeySet:
		return nil, fmt.Errorf("%s answers with more than %d bytes", url, jwt.MaxKeySet)
	}
	return text, nil
}
