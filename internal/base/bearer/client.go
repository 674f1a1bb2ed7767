package bearer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	// maxReuse bounds how long logins fail with a token that the brokers have stopped accepting.
	maxReuse = 5 * time.Minute
	// retryInterval keeps a client that reconnects in a loop from flooding the provider.
	retryInterval = 2 * time.Second
)

// Client gets tokens by the client credentials grant (RFC 6749, section 4.4). It is safe for concurrent use.
type Client struct {
	TokenURL string
	ID       string
	Secret   func() (dsv.Secret, error) // asked for at each request, and wiped after it
	Scopes   []string
	Audience string // optional
	CAFile   string // optional: CAs to trust besides the system's

	mu      sync.Mutex
	token   *oauth2.Token // the newest that the provider has given
	err     error         // of the last request
	renewAt time.Time
}

// Token returns an access token. It asks for a new one once half of the lifetime has passed. While the provider
// fails, it returns the old one until that expires.
func (c *Client) Token(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !time.Now().Before(c.renewAt) {
		c.renew(ctx)
	}
	stillValid := c.token != nil && time.Now().Before(c.token.Expiry)
	if c.err != nil && !stillValid {
		return "", c.err
	}
	return c.token.AccessToken, nil
}

func (c *Client) renew(ctx context.Context) {
	token, err := c.request(ctx)
	c.err = err
	c.renewAt = time.Now().Add(retryInterval)
	if err != nil {
		return
	}
	c.token = token
	if !token.Expiry.IsZero() {
		c.renewAt = time.Now().Add(min(time.Until(token.Expiry)/2, maxReuse))
	}
}

func (c *Client) request(ctx context.Context) (*oauth2.Token, error) {
	secret, err := c.Secret()
	if err != nil {
		return nil, err
	}
	defer secret.Wipe()
	client, err := c.httpClient()
	if err != nil {
		return nil, err
	}
	grant := clientcredentials.Config{
		TokenURL:     c.TokenURL,
		ClientID:     c.ID,
		ClientSecret: string(secret.Reveal()),
		Scopes:       c.Scopes,
	}
	if c.Audience != "" {
		grant.EndpointParams = url.Values{"audience": {c.Audience}}
	}
	token, err := grant.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return nil, c.refused(refusal)
	}
	if err != nil {
		return nil, err
	}
	if !wellFormed(token.AccessToken) {
		return nil, fmt.Errorf("%s answers with a malformed token", c.TokenURL)
	}
	return token, nil
}

// refused describes a refusal without its body, in which a proxy may repeat the request with the secret.
func (c *Client) refused(e *oauth2.RetrieveError) error {
	err := fmt.Errorf("%s answers client %s with status %d", c.TokenURL, c.ID, e.Response.StatusCode)
	if e.ErrorCode == "" {
		return err
	}
	return fmt.Errorf("%w: %.300q", err, strings.TrimSpace(e.ErrorCode+" "+e.ErrorDescription))
}

// httpClient returns a client for one request. It follows no redirect, which would carry the secret elsewhere.
func (c *Client) httpClient() (*http.Client, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if c.CAFile != "" {
		text, err := textfile.Read(c.CAFile)
		if err != nil {
			return nil, err
		}
		roots.AppendCertsFromPEM(textfile.PEM(text))
	}
	return &http.Client{
		Transport: &http.Transport{
			Proxy:             http.ProxyFromEnvironment,
			TLSClientConfig:   &tls.Config{RootCAs: roots},
			DisableKeepAlives: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}
