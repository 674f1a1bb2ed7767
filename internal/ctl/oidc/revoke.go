package oidc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// ErrNoRevocation means that the provider offers no way to revoke a token.
var ErrNoRevocation = errors.New("the provider has no revocation endpoint")

// Revoke revokes a refresh token at its provider (RFC 7009). A token that is already invalid is no error.
func Revoke(ctx context.Context, cfg Config, refreshToken string) error {
	p, err := Discover(ctx, cfg)
	switch {
	case err != nil:
		return err
	case p.revocationURL == "":
		return ErrNoRevocation
	case !isHTTPS(p.revocationURL):
		return fmt.Errorf("the provider's endpoint %.200q is not https", p.revocationURL)
	}
	form := url.Values{"token": {refreshToken}, "token_type_hint": {"refresh_token"}}
	if cfg.ClientSecret != "" {
		// An application may be registered for only one of the two ways to send its secret.
		if p.postRevocation(ctx, p.basicClient(), form) == nil {
			return nil
		}
		form.Set("client_secret", cfg.ClientSecret)
	}
	form.Set("client_id", cfg.ClientID)
	return p.postRevocation(ctx, p.http, form)
}

func (p *Provider) postRevocation(ctx context.Context, client *http.Client, form url.Values) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.revocationURL, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var answer struct {
		Code        string `json:"error"`
		Description string `json:"error_description"`
	}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxDocument)).Decode(&answer) // Without a body, the status decides.
	wasInvalid := resp.StatusCode == http.StatusBadRequest && answer.Code == "invalid_token"
	if resp.StatusCode < http.StatusMultipleChoices || wasInvalid {
		return nil
	}
	return refusal(cmp.Or(answer.Code, resp.Status), answer.Description)
}
