package config

import (
	"net/url"
	"strings"
)

// ConsoleConfig configures the web console at /ui/ of the API port. For sign-in through an OpenID provider, set both
// URLs and the client ID.
type ConsoleConfig struct {
	// Serve no console. `dsvctl ui` works all the same.
	Disable bool `yaml:"disable,omitempty"`
	// The provider's authorization endpoint.
	AuthorizationURL string `yaml:"authorization_url,omitempty"`
	// The provider's token endpoint. Its host is the only one besides the node that the pages may call.
	TokenURL string `yaml:"token_url,omitempty"`
	// ID of the console's application at the provider.
	ClientID string `yaml:"client_id,omitempty"`
	// Scopes besides openid. Default: email and profile.
	Scopes []string `yaml:"scopes,omitempty"`
}

func checkConsole(f *Faults, c ConsoleConfig) {
	namesProvider := c.AuthorizationURL != "" || c.TokenURL != "" || c.ClientID != "" || len(c.Scopes) > 0
	if !namesProvider {
		return
	}
	checkProviderURL(f, "console.authorization_url", c.AuthorizationURL)
	checkProviderURL(f, "console.token_url", c.TokenURL)
	required(f, "console.client_id", c.ClientID)
}

// checkProviderURL requires an https URL. It also refuses a host with characters that are special in a Content-Security-Policy.
func checkProviderURL(f *Faults, path, text string) {
	u, err := url.Parse(text)
	isHTTPS := err == nil && u.Scheme == "https" && u.Hostname() != ""
	if !isHTTPS || u.User != nil || strings.ContainsAny(u.Host, `;,*'"`) {
		f.Add(path, "must be an https URL: copy it from the provider's /.well-known/openid-configuration")
	}
}
