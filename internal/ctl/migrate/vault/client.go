// Package vault reads the secrets of a KV engine of Vault or OpenBao, with their history. It never writes.
package vault

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	// A request is given up when no request has succeeded for this long. The first limit covers
	// a leader election, and the second a rate limit whose interval is a minute.
	retryTimeout          = 30 * time.Second
	rateLimitRetryTimeout = 90 * time.Second

	// firstContactTimeout replaces retryTimeout while no server has answered: the address is probably wrong.
	firstContactTimeout = 3 * time.Second

	minBackoff        = 200 * time.Millisecond
	maxBackoff        = 4 * time.Second
	vaultMaxRedirects = 5
	vaultMaxResponse  = 256 << 20
	vaultMaxErrorText = 160
)

// Client reads from the HTTP API of Vault or OpenBao. It is safe for concurrent use.
type Client struct {
	addr         *url.URL
	token        string
	namespace    string
	transport    http.RoundTripper
	retryTimeout time.Duration // replaces the default timeouts if it is not 0
	note         func(format string, args ...any)

	answered      atomic.Bool // some server has answered, with any status
	isDSV         atomic.Bool // The server has answered as a node of DSV.
	retryNoteOnce sync.Once
	mu            sync.Mutex
	succeededAt   time.Time
}

// vaultResponse is the envelope of a response. Data is nil if there is none.
type vaultResponse struct {
	Data   json.RawMessage
	Errors []string

	Protected dsv.Protected // only from the whoami of DSV

	status int
	header http.Header
	parsed bool // the body was empty or an object of JSON
}

func (a vaultResponse) notFound() bool { return a.status == http.StatusNotFound }

// Config is what [FromEnv] needs beside the variables of Vault.
type Config struct {
	Getenv       func(string) string
	OwnAddrs     []string      // of the DSV cluster, which speaks Vault's protocol too
	OwnCA        string        // the file with that cluster's CA certificate
	RetryTimeout time.Duration // how long requests are retried; 0 for the defaults
	Note         func(format string, args ...any)
}

// FromEnv returns a client that is configured by the environment variables of Vault's or OpenBao's own CLI.
func FromEnv(c Config) (*Client, error) {
	// A token is sent only to the address with the same prefix, VAULT_ or BAO_. dsvnode dev exports both
	// addresses, set to its own.
	family := "VAULT_"
	ours := func(variable string) bool { return slices.Contains(c.OwnAddrs, c.Getenv(variable)) }
	if c.Getenv("VAULT_ADDR") == "" || ours("VAULT_ADDR") && c.Getenv("BAO_ADDR") != "" && !ours("BAO_ADDR") {
		family = "BAO_"
	}
	env := func(name string) string { return c.Getenv(family + name) }
	saved, _ := textfile.Read(filepath.Join(c.Getenv("HOME"), ".vault-token")) // it need not be there
	token := strings.TrimSpace(cmp.Or(env("TOKEN"), string(saved)))
	if env("ADDR") == "" || token == "" {
		return nil, dsv.Invalid("", "set VAULT_ADDR and VAULT_TOKEN, or BAO_ADDR and BAO_TOKEN")
	}
	if strings.HasPrefix(token, dsv.EndToEndPrefix) {
		return nil, dsv.Invalid("", "the token for Vault is an end-to-end token, which must never be sent: import from dsv:CONTEXT")
	}
	addr, err := url.Parse(strings.TrimRight(env("ADDR"), "/"))
	if err != nil || !isHTTP(addr) {
		return nil, dsv.Invalid("", family+"ADDR is not a valid address: write it like https://HOST:8200")
	}
	trust := &tls.Config{}
	if file := env("CACERT"); file != "" {
		text, _ := textfile.Read(file)
		trust.RootCAs = x509.NewCertPool()
		if file == c.OwnCA && !ours(family+"ADDR") {
			c.Note("note: %sCACERT points to DSV's CA, as set by dsvnode dev: unset it if Vault uses a different CA", family)
		}
		if !trust.RootCAs.AppendCertsFromPEM(textfile.PEM(text)) {
			return nil, dsv.Invalid("", family+"CACERT does not name a file with a certificate")
		}
	} else if text := env("CACERT_BYTES"); text != "" {
		trust.RootCAs = x509.NewCertPool()
		if text == c.Getenv("DSV_CA_PEM") && !ours(family+"ADDR") {
			system, _ := x509.SystemCertPool() // dsvnode dev has exported it, so it says nothing about this server.
			trust.RootCAs = cmp.Or(system, trust.RootCAs)
		}
		if !trust.RootCAs.AppendCertsFromPEM(textfile.PEM([]byte(text))) {
			return nil, dsv.Invalid("", family+"CACERT_BYTES has no certificate in PEM")
		}
	}
	return &Client{
		addr: addr, token: token, namespace: env("NAMESPACE"), retryTimeout: c.RetryTimeout, note: c.Note,
		transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: trust, MaxIdleConnsPerHost: 8},
	}, nil
}

func isHTTP(u *url.URL) bool { return (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" }

// get reads a route below /v1/. It returns a response that has data, or Vault's own "not found".
// Any other response is an error, after retries if the cause may be temporary.
func (v *Client) get(ctx context.Context, route string, query url.Values) (vaultResponse, error) {
	began := time.Now()
	// The jitter keeps parallel readers apart.
	delays := backoff.ExponentialBackOff{InitialInterval: minBackoff, MaxInterval: maxBackoff, Multiplier: 2, RandomizationFactor: 0.25}
	for {
		answer, err := v.follow(ctx, route, query)
		if err == nil {
			v.isDSV.Store(answer.header.Get("DSV-Code") != "")
			err = v.responseError(route, answer)
		}
		if err == nil {
			v.mu.Lock()
			v.succeededAt = time.Now()
			v.mu.Unlock()
			return answer, nil
		}
		if ctx.Err() != nil || !isRetryable(answer, err) {
			return answer, err
		}
		serverDelay := retryAfter(answer.header)
		delay := max(serverDelay, delays.NextBackOff())
		if v.stalledFor(began)+delay > v.retryTimeoutFor(answer, serverDelay) {
			return answer, gaveUp(err, time.Since(began), serverDelay)
		}
		v.retryNoteOnce.Do(func() { v.note("note: %v; trying again", err) })
		if !sleep.For(ctx, delay) {
			return answer, ctx.Err()
		}
	}
}

// stalledFor returns how long no request has succeeded, counted from began at the earliest.
func (v *Client) stalledFor(began time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return min(time.Since(began), time.Since(v.succeededAt))
}

func (v *Client) retryTimeoutFor(answer vaultResponse, retryAfter time.Duration) time.Duration {
	if answer.status == http.StatusTooManyRequests || retryAfter > 0 {
		return cmp.Or(v.retryTimeout, rateLimitRetryTimeout)
	}
	if !v.answered.Load() {
		return cmp.Or(v.retryTimeout, firstContactTimeout)
	}
	return cmp.Or(v.retryTimeout, retryTimeout)
}

func gaveUp(err error, tried, retryAfter time.Duration) error {
	e := dsv.AsError(err)
	e.Detail += fmt.Sprintf(". Gave up after %v", tried.Round(time.Second))
	if retryAfter > 0 {
		e.Detail += fmt.Sprintf(", with Retry-After %v", retryAfter.Round(time.Second))
	}
	e.Detail += "; --timeout allows longer"
	return e
}

// isRetryable reports whether a request that failed may succeed later.
func isRetryable(answer vaultResponse, err error) bool {
	if lost, ok := errors.AsType[*vaultUnreachable](err); ok {
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](lost.cause)
		_, notTLS := errors.AsType[tls.RecordHeaderError](lost.cause)
		name, isDNS := errors.AsType[*net.DNSError](lost.cause)
		return !untrusted && !notTLS && !(isDNS && name.IsNotFound)
	}
	switch answer.status {
	case http.StatusTooManyRequests, http.StatusPreconditionFailed: // 412: a replica has not caught up
		return true
	}
	return answer.status >= 500 && answer.status != http.StatusNotImplemented
}

// retryAfter reads the header Retry-After, in seconds or as a date. It returns 0 if there is none.
func retryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(time.Until(at), 0)
	}
	return 0
}

// follow sends one request, and follows a standby's redirect to the active server.
func (v *Client) follow(ctx context.Context, route string, query url.Values) (vaultResponse, error) {
	target := url.URL{Scheme: v.addr.Scheme, User: v.addr.User, Host: v.addr.Host}
	target.Path, target.RawQuery = v.addr.Path+"/v1/"+route, query.Encode()
	for range vaultMaxRedirects {
		answer, err := v.send(ctx, target.String(), v.header())
		redirected := answer.status == http.StatusTemporaryRedirect || answer.status == http.StatusPermanentRedirect
		if err != nil || !redirected {
			return answer, err
		}
		next, err := target.Parse(answer.header.Get("Location"))
		switch {
		case err != nil || !isHTTP(next) || !strings.HasSuffix(strings.TrimRight(next.Path, "/"), strings.TrimRight("/v1/"+route, "/")):
			return answer, vaultError("Vault redirects " + route + " to another path, where the token was not sent. " +
				"Give the address of the active server")
		case target.Scheme == "https" && next.Scheme != "https":
			return answer, vaultError("Vault redirects to http://" + next.Host + ", where the token was not sent. " +
				"Give the https address of the active server")
		}
		target = url.URL{Scheme: next.Scheme, Host: next.Host, Path: next.Path, RawQuery: target.RawQuery}
	}
	return vaultResponse{}, vaultError("Vault redirects in a loop. Give the address of the active server")
}

func vaultError(detail string) error { return dsv.E(dsv.KindInternal, dsv.CodeInternal, detail) }

// vaultUnreachable is the error of a request that got no complete response.
// It hides its cause from errors.As, because the advice for such causes is about DSV's own certificates.
type vaultUnreachable struct{ cause error }

func (e *vaultUnreachable) Error() string { return e.Unwrap().Error() }

func (e *vaultUnreachable) Unwrap() error {
	return dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "Vault: "+e.cause.Error())
}

func (v *Client) header() http.Header {
	h := http.Header{}
	h.Set("X-Vault-Token", v.token)
	h.Set("X-Vault-Request", "true") // Vault Agent can be set to require it
	if v.namespace != "" {
		h.Set("X-Vault-Namespace", v.namespace)
	}
	return h
}

func (v *Client) send(ctx context.Context, target string, header http.Header) (vaultResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return vaultResponse{}, err
	}
	req.Header = header
	sender := http.Client{
		Transport:     v.transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := sender.Do(req)
	if err != nil {
		return vaultResponse{}, &vaultUnreachable{err}
	}
	defer resp.Body.Close()
	v.answered.Store(true)
	body, err := io.ReadAll(io.LimitReader(resp.Body, vaultMaxResponse))
	if err != nil {
		return vaultResponse{}, &vaultUnreachable{err}
	}
	answer := vaultResponse{status: resp.StatusCode, header: resp.Header}
	answer.parsed = len(bytes.TrimSpace(body)) == 0 || json.Unmarshal(body, &answer) == nil
	if string(answer.Data) == "null" {
		answer.Data = nil
	}
	return answer, nil
}

// responseError returns the error that a response stands for, with Vault's own text, or nil.
// The 404 of a proxy, or of a route that does not exist, is an error: it says nothing about a secret.
func (v *Client) responseError(route string, answer vaultResponse) error {
	switch {
	case answer.status == http.StatusOK && answer.parsed && answer.Data != nil:
		return nil
	case answer.notFound() && answer.parsed && len(answer.Errors) == 0:
		return nil
	case answer.status/100 == 2:
		return vaultError("Vault's answer for " + route + " has no data. Check the address, and any proxy in front of it")
	}
	detail := fmt.Sprintf("Vault answers %d %s for %s", answer.status, http.StatusText(answer.status), route)
	if text := v.errorText(answer.Errors); text != "" {
		detail += ": " + text
	}
	kind := dsv.KindOfStatus(answer.status)
	switch kind { // the advice for these kinds is about DSV; the exit codes are the same
	case dsv.KindUnauthenticated:
		kind = dsv.KindDenied
	case dsv.KindUnknownOutcome:
		kind = dsv.KindInternal
	}
	return dsv.E(kind, dsv.CodeInternal, detail)
}

// errorText makes one short line of Vault's errors.
func (v *Client) errorText(errs []string) string {
	text := strings.Join(strings.Fields(strings.Join(errs, "; ")), " ")
	text = strings.TrimPrefix(text, "1 error occurred: * ")
	if len(v.token) >= 8 { // shorter ones occur in ordinary words
		text = strings.ReplaceAll(text, v.token, "[token]")
	}
	if len(text) > vaultMaxErrorText {
		text = strings.ToValidUTF8(text[:vaultMaxErrorText], "") + "…"
	}
	return text
}
