package oidc

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"golang.org/x/oauth2"
)

// Device lets the user enter a code on any device, and waits for that. show displays the URL and the code.
// It uses PKCE, which Keycloak requires in this flow too if the client uses it in the browser.
func (p *Provider) Device(ctx context.Context, show func(url, code string)) (Tokens, error) {
	if p.oauth.Endpoint.DeviceAuthURL == "" {
		return Tokens{}, errors.New("the provider offers no login with a code on another device: use a browser")
	}
	// If it had to guess the style, the library would send each poll in both styles, and be told to slow down.
	oauth := p.oauth
	oauth.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if oauth.ClientSecret == "" || slices.Contains(p.authMethods, "client_secret_post") {
		oauth.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	verifier := oauth2.GenerateVerifier()
	grant, err := p.authorizeDevice(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return Tokens{}, explain(err)
	}
	show(cmp.Or(grant.VerificationURIComplete, grant.VerificationURI), grant.UserCode)
	return tokensOf(oauth.DeviceAccessToken(p.context(ctx), grant, oauth2.VerifierOption(verifier)))
}

// authorizeDevice asks for the codes. It adds the client secret, which the library leaves out of this request.
func (p *Provider) authorizeDevice(ctx context.Context, options ...oauth2.AuthCodeOption) (*oauth2.DeviceAuthResponse, error) {
	client := p.http
	refusesForm := len(p.authMethods) > 0 && !slices.Contains(p.authMethods, "client_secret_post")
	switch {
	case p.oauth.ClientSecret == "":
	case refusesForm:
		client = p.basicClient()
	default:
		options = append(options, oauth2.SetAuthURLParam("client_secret", p.oauth.ClientSecret))
	}
	return p.oauth.DeviceAuth(context.WithValue(ctx, oauth2.HTTPClient, client), options...)
}
