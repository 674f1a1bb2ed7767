package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// Defaults of Config.
const (
	DefaultTimeout        = 15 * time.Second
	DefaultAttemptTimeout = 6 * time.Second // the server answers within 4 s
)

// connectTimeout outlasts a try, so that a busy node's work on a connection serves the next one.
const connectTimeout = 15 * time.Second

// Config says which nodes a client talks to, and how it authenticates.
type Config struct {
	Endpoints      []string       // "https://host:port" or "host:port"; at least one
	Token          dsv.Secret     // the text of a token; empty for the calls that need none
	RootCAs        *x509.CertPool // the trusted CAs; if it is nil and CAFile and CAPEM are empty, the system's
	CAFile         string         // a PEM file, read again when it changes; excludes RootCAs
	CAPEM          []byte         // the text of such a file; excludes RootCAs and CAFile
	Timeout        time.Duration  // of a whole call, retries included; 0 = DefaultTimeout
	AttemptTimeout time.Duration  // of one try at one node, first for its connection and then for its response; 0 = DefaultAttemptTimeout
	Once           bool           // try each endpoint at most once, and generate no idempotency keys: for callers that retry by themselves
	Waiting        func(error)    // if set, gets the error so far before each wait between two rounds of tries; may be called concurrently
	UserAgent      string
	Node           dsv.NodeID // if set, another node's certificate is refused; one from a public CA names no node, and is accepted

	// TokenFile is a file with the token; it excludes Token. The client reads a regular file again once a second and
	// whenever a node refuses the token, so the token can be rotated while the program runs. While the file is missing,
	// or holds no complete token, the last token stays in use. A pipe is read once.
	TokenFile string

	// HedgeAfter is how long a node may be silent before the client compares it with the others, as the package's
	// documentation describes.
	//   - 0: twice the average latency. With Once or HTTPClient, never.
	//   - Less than 0: never.
	HedgeAfter time.Duration

	// Login makes the client get its tokens by logging in with a JWT. It excludes Token and TokenFile.
	Login *AutoLogin

	// Fingerprint pins the cluster's members, and selects end-to-end mode, in which no node gets the token or a value.
	// It needs package e2e, and an end-to-end token or login. In that mode the CAs and HedgeAfter have no effect.
	Fingerprint string
	// Connect is set by package e2e. It is called once. Token is then the first token, or empty before the first login.
	Connect func(Config) (Holders, error)

	// Confirmed is called whenever an end-to-end client learns the cluster's configuration. It must not use the client.
	// If it is nil, [Confirmation.Warning] goes to the default logger of package slog.
	Confirmed func(Confirmation)
	// Lagging, if set, is called for each answer, also "not found", that comes from a node which is behind the log. It
	// gets how old a local read may be there, and may be called concurrently.
	Lagging func(time.Duration)
	// BeforeNamespace, if set, is called before each call about a namespace or a secret in it, and may be called
	// concurrently. If it returns an error, nothing is sent.
	BeforeNamespace func(dsv.Namespace) error
	// BeforeValue, if set, is called before a value for a namespace is sent to a node, except in end-to-end mode. If it
	// returns an error, nothing is sent.
	BeforeValue func(context.Context, *Client, dsv.Namespace) error

	// HTTPClient replaces the built-in transport, for example to trace requests, and with it RootCAs, CAFile and CAPEM.
	// Redirects are never followed. ReshareKeepers and RotateRootKey sign a connection of their own, which uses those
	// fields.
	HTTPClient *http.Client
}

// Client is a client of one cluster. It is safe for concurrent use. Close releases its idle connections.
type Client struct {
	cfg       Config // with its defaults
	endpoints []string
	preferred atomic.Uint32 // index of the endpoint that answered last, where the next call begins
	detector  *detector     // nil unless calls are hedged
	token     credentials
	ca        caReloader
	holders   holdersCache // used only in end-to-end mode
}

// New returns a client for cfg, without connecting. It reports all faults of cfg at once, as one KindInvalid error.
func New(cfg Config) (*Client, error) {
	token, tokenErr := newTokenSource(cfg)
	return newClient(cfg, token, tokenErr)
}

// newClient is New with the result of newTokenSource, which must run only once: the file may be a pipe.
func newClient(cfg Config, token *tokenSource, tokenErr *dsv.Error) (*Client, error) {
	var faults []dsv.Fault
	addFault := func(name, detail string) {
		faults = append(faults, dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: detail})
	}
	cfg.Timeout, cfg.AttemptTimeout = cmp.Or(cfg.Timeout, DefaultTimeout), cmp.Or(cfg.AttemptTimeout, DefaultAttemptTimeout)
	c := &Client{cfg: cfg, token: token}
	if len(cfg.Endpoints) == 0 {
		addFault("endpoints", "is empty: give at least one https://host:port")
	}
	for i, s := range cfg.Endpoints {
		e, detail := parseEndpoint(s)
		if detail != "" {
			addFault("endpoints", fmt.Sprintf("has an invalid address: number %d %s", i+1, detail))
		}
		c.endpoints = append(c.endpoints, e)
	}
	if tokenErr != nil {
		addFault(tokenErr.Field, tokenErr.Detail)
	}
	switch {
	case cfg.Login == nil:
	case cfg.Token.Len() > 0 || cfg.TokenFile != "":
		addFault("login", "cannot be combined with a token: use only one of Token, TokenFile and Login")
	case cfg.Login.JWT == nil:
		addFault("login", "has no source of JWTs")
	case cfg.Fingerprint == "" && bytes.HasPrefix(cfg.Login.Resume.Token.Reveal(), []byte(dsv.EndToEndPrefix)):
		addFault("login", "resumes an end-to-end login, whose token is never sent: it needs the cluster's fingerprint")
	default:
		c.token = newLoginSource(*cfg.Login, c.Login)
	}
	if fault := fingerprintFault(cfg); fault != "" {
		addFault("fingerprint", fault)
	}
	if cfg.Timeout < 0 || cfg.AttemptTimeout < 0 {
		addFault("timeout", "is negative")
	}
	roots, detail := rootsOf(cfg)
	if detail != "" {
		addFault("ca", detail)
	}
	if len(faults) > 0 {
		return nil, joinFaults(faults)
	}
	c.ca.file, c.ca.node, c.ca.current = cfg.CAFile, cfg.Node, newTransport(roots, cfg.Node)
	hedgesByDefault := cfg.HedgeAfter == 0 && !cfg.Once && cfg.HTTPClient == nil
	if (hedgesByDefault || cfg.HedgeAfter > 0) && len(c.endpoints) > 1 {
		c.detector = newDetector(c)
	}
	return c, nil
}

// Close ends the probes and closes the idle connections. The client stays usable.
func (c *Client) Close() {
	if c.detector != nil {
		c.detector.close()
	}
	c.holders.close()
	c.ca.transport().CloseIdleConnections()
	if c.cfg.HTTPClient != nil {
		c.cfg.HTTPClient.CloseIdleConnections()
	}
}

// newTransport returns a transport that keeps many connections to each node alive. Each carries one request at a time
// (HTTP/1.1), which is the fastest way under load.
func newTransport(roots *x509.CertPool, node dsv.NodeID) *http.Transport {
	return &http.Transport{
		DialContext:         (&net.Dialer{Timeout: connectTimeout, KeepAlive: 15 * time.Second}).DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13, VerifyConnection: verifyNode(node), ClientSessionCache: tls.NewLRUClientSessionCache(64)},
		TLSHandshakeTimeout: connectTimeout,
		MaxIdleConns:        1024,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     60 * time.Second,
		DisableCompression:  true,
		Proxy:               http.ProxyFromEnvironment,
	}
}

// verifyNode returns a check that refuses the certificate of a broker or a keeper, which comes from the same CA and may
// name a node's host. If node is set, it also refuses the certificates of other nodes. The role and the name are in the
// SPIFFE ID, spiffe://DOMAIN/dsv/CLUSTER/ROLE/NAME.
func verifyNode(node dsv.NodeID) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		for _, id := range s.PeerCertificates[0].URIs {
			switch p := strings.Split(id.Path, "/"); {
			case id.Scheme != "spiffe" || len(p) != 5 || p[1] != "dsv":
			case p[3] != "node":
				return &tls.CertificateVerificationError{Err: errors.New("it is that of a " + p[3] + ", not of a node")}
			case node != "" && p[4] != string(node):
				return &tls.CertificateVerificationError{Err: errors.New("it is that of " + p[4] + ", not of " + string(node))}
			}
		}
		return nil
	}
}

// caReloader provides the transport, and replaces it when the CA file changes. So a long-running program picks up a new
// CA, and stops trusting one that was removed because its key is compromised.
type caReloader struct {
	file string // "" if the CAs never change
	node dsv.NodeID

	mu        sync.Mutex
	checkedAt time.Time
	text      []byte
	current   *http.Transport
}

// caReloadInterval is the minimum time between two reads of the CA file.
const caReloadInterval = time.Second

func (t *caReloader) transport() *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.file == "" || time.Since(t.checkedAt) < caReloadInterval {
		return t.current
	}
	t.checkedAt = time.Now()
	text, err := textfile.ReadBytes(t.file, textfile.MaxSize)
	if roots := x509.NewCertPool(); err == nil && !bytes.Equal(text, t.text) && roots.AppendCertsFromPEM(textfile.PEM(text)) {
		t.current.CloseIdleConnections()
		t.text, t.current = text, newTransport(roots, t.node)
	}
	return t.current
}

// parseEndpoint returns s as "https://host:port". Otherwise the second result says what is wrong with s.
func parseEndpoint(s string) (string, string) {
	s = strings.TrimSpace(s)
	if !strings.Contains(s, "://") {
		s = "https://" + s
	}
	u, err := url.Parse(s)
	switch {
	case err != nil || u.Hostname() == "":
		return "", "is not https://host:port"
	case u.Scheme != "https":
		return "", "is not https: tokens are never sent unencrypted"
	case u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
		return "", "has more than a host and a port"
	}
	return "https://" + u.Host, ""
}

// rootsOf returns the CAs that cfg names, or nil for the system's. Otherwise the second result says what is wrong.
func rootsOf(cfg Config) (*x509.CertPool, string) {
	text, from := cfg.CAPEM, "the text given"
	switch {
	case cfg.CAFile == "" && len(text) == 0:
		return cfg.RootCAs, ""
	case cfg.RootCAs != nil, cfg.CAFile != "" && len(text) > 0:
		return nil, "is given twice: use one of a file, its text and a pool"
	case cfg.CAFile != "":
		var err error
		if text, err = textfile.ReadBytes(cfg.CAFile, textfile.MaxSize); err != nil {
			return nil, "cannot be read: " + err.Error()
		}
		from = cfg.CAFile
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(textfile.PEM(text)) {
		return nil, "has no certificate in PEM form: " + from
	}
	return pool, ""
}

// joinFaults returns one error that lists all faults.
func joinFaults(faults []dsv.Fault) error {
	if len(faults) == 1 {
		return dsv.Invalid(faults[0].Name, faults[0].Detail)
	}
	all := lists.Map(faults, func(f dsv.Fault) string { return f.Name + " " + f.Detail })
	e := dsv.Invalid("client", "has several faults:\n  "+strings.Join(all, "\n  "))
	e.Faults = faults
	return e
}
