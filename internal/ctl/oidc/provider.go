// Package oidc gets a user's ID token from an OpenID provider: in a browser on this machine (RFC 8252, with PKCE), with
// a code on another device (RFC 8628), or by a refresh token. It does not verify the ID token; the nodes do.
// It also keeps the logins of dsvctl login in a file, and renews them for later commands.
package oidc

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	requestTimeout = 30 * time.Second
	maxDocument    = 1 << 20
)

// Config names a provider, and the application that is registered there.
type Config struct {
	URL      string `json:"url" yaml:"url"` // the provider's issuer identifier
	ClientID string `json:"client_id" yaml:"client_id"`
	// ClientSecret is for providers that give one even to native applications, where it protects nothing.
	ClientSecret string   `json:"client_secret,omitempty" yaml:"client_secret"`
	Scopes       []string `json:"scopes,omitempty" yaml:"scopes"` // besides openid; nil for defaultScopes
	CAFile       string   `json:"ca_file,omitempty" yaml:"ca_file"`
}

// defaultScopes are requested if the provider lists them.
var defaultScopes = []string{"email", "profile", "groups", "offline_access"}

// Tokens are the result of a flow.
type Tokens struct {
	ID      string
	Refresh string // "" if the provider gives none
}

// Provider is a provider whose endpoints are known.
type Provider struct {
	oauth oauth2.Config
	http  *http.Client
	// consent asks for the consent page, without which strict providers give no refresh token. Others turn away users
	// who may not consent, so it is set only if the configuration names the scope offline_access.
	consent       bool
	revocationURL string
	authMethods   []string // the ways in which the provider says that it takes a client secret
}

// DiscoveryURL returns the address of an issuer's configuration document.
func DiscoveryURL(issuer string) string {
	return strings.TrimSuffix(issuer, "/") + "/.well-known/openid-configuration"
}

type document struct {
	Issuer        string   `json:"issuer"`
	Authorization string   `json:"authorization_endpoint"`
	Device        string   `json:"device_authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Scopes        []string `json:"scopes_supported"`
	Revocation    string   `json:"revocation_endpoint"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

// Discover reads the provider's configuration document.
func Discover(ctx context.Context, cfg Config) (*Provider, error) {
	if !isHTTPS(cfg.URL) {
		return nil, errors.New("the provider's URL must begin with https://")
	}
	client, err := httpClient(cfg.CAFile)
	if err != nil {
		return nil, err
	}
	doc, err := fetchDocument(ctx, client, cfg.URL)
	if err != nil {
		return nil, fmt.Errorf("the provider %s: %w", cfg.URL, err)
	}
	scopes := cfg.Scopes
	if scopes == nil {
		scopes = slices.DeleteFunc(doc.Scopes, func(s string) bool { return !slices.Contains(defaultScopes, s) })
	}
	endpoint := oauth2.Endpoint{AuthURL: doc.Authorization, DeviceAuthURL: doc.Device, TokenURL: doc.Token}
	if cfg.ClientSecret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	consent := slices.Contains(cfg.Scopes, "offline_access")
	return &Provider{http: client, consent: consent, revocationURL: doc.Revocation, authMethods: doc.AuthMethods, oauth: oauth2.Config{
		ClientID:     cfg.ClientID,
		ClientSecret: cfg.ClientSecret,
		Endpoint:     endpoint,
		Scopes:       append([]string{"openid"}, scopes...),
	}}, nil
}

func fetchDocument(ctx context.Context, client *http.Client, issuer string) (doc document, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, DiscoveryURL(issuer), nil)
	if err != nil {
		return doc, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return doc, err
	}
	defer resp.Body.Close()
	err = json.NewDecoder(io.LimitReader(resp.Body, maxDocument)).Decode(&doc)
	switch {
	case resp.StatusCode != http.StatusOK || err != nil:
		return doc, fmt.Errorf("it answers with HTTP %d and no OpenID configuration", resp.StatusCode)
	case DiscoveryURL(doc.Issuer) != DiscoveryURL(issuer):
		return doc, fmt.Errorf("its configuration names a different issuer, %.200q", doc.Issuer)
	case doc.Token == "":
		return doc, errors.New("it has no token endpoint, so people cannot log in there")
	}
	for _, endpoint := range []string{doc.Authorization, doc.Device, doc.Token} {
		if endpoint != "" && !isHTTPS(endpoint) {
			return doc, fmt.Errorf("its endpoint %.200q is not https", endpoint)
		}
	}
	return doc, nil
}

func isHTTPS(url string) bool { return strings.HasPrefix(url, "https://") }

func httpClient(caFile string) (*http.Client, error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if caFile != "" {
		text, err := textfile.ReadBytes(caFile, textfile.MaxSize)
		if err != nil {
			return nil, fmt.Errorf("the provider's CA: %w", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(textfile.PEM(text)) {
			return nil, fmt.Errorf("%s has no certificate in PEM form", caFile)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: noRedirect}, nil
}

// basicClient returns a client that sends the client secret by HTTP Basic (RFC 6749, section 2.3.1).
func (p *Provider) basicClient() *http.Client {
	client := *p.http
	client.Transport = basicTransport{p}
	return &client
}

type basicTransport struct{ *Provider }

func (t basicTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.SetBasicAuth(url.QueryEscape(t.oauth.ClientID), url.QueryEscape(t.oauth.ClientSecret))
	return t.http.Transport.RoundTrip(req)
}

func (p *Provider) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, p.http)
}

// OfflineAccess reports whether a login asks for a refresh token that outlasts the user's session at the provider.
func (p *Provider) OfflineAccess() bool { return slices.Contains(p.oauth.Scopes, "offline_access") }

// Refresh gets a new ID token without user interaction. The old refresh token may be used up afterwards.
func (p *Provider) Refresh(ctx context.Context, refreshToken string) (Tokens, error) {
	return tokensOf(p.oauth.TokenSource(p.context(ctx), &oauth2.Token{RefreshToken: refreshToken}).Token())
}

func tokensOf(t *oauth2.Token, err error) (Tokens, error) {
	if err != nil {
		return Tokens{}, explain(err)
	}
	id, _ := t.Extra("id_token").(string)
	if id == "" {
		return Tokens{}, errors.New("the provider gave no ID token: the application must be allowed the scope openid")
	}
	return Tokens{ID: id, Refresh: t.RefreshToken}, nil
}

// explain leaves the body of the provider's answer out of an error, as it may repeat a credential.
func explain(err error) error {
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return refusal(cmp.Or(answer.ErrorCode, answer.Response.Status), answer.ErrorDescription)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the login at the provider was not finished in time")
	}
	return err
}

func refusal(code, description string) error {
	return fmt.Errorf("the provider refused: %.300s", strings.TrimSpace(code+" "+description))
}
