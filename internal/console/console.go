// Package console has the pages of the web console, and the headers that confine them.
//
// The pages in static/ are plain ES modules, served as they are written. They use only the public API,
// [Parse] and [Ask]. A node serves them through package api/ui, and dsvctl through package ctl/relay.
//
// There is no build step and no framework, so go install builds all of DSV and no npm package runs beside a secret. A
// login provider's endpoints are configured and not discovered, because the Content-Security-Policy must name them
// before a page runs.
package console

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"embed"
	"encoding/json"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/inquiry"
)

// Path is where the console is served.
const Path = "/ui/"

//go:embed static
var static embed.FS

// mediaTypes is used instead of package mime, which depends on the machine's tables.
var mediaTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".json": "application/json",
	".svg":  "image/svg+xml",
}

// Settings tell the pages how users sign in. Anybody can read them.
type Settings struct {
	Cluster  string   `json:"cluster,omitempty"`    // its name
	Relay    bool     `json:"relay,omitempty"`      // dsvctl serves the pages, and keeps the token
	EndToEnd bool     `json:"end_to_end,omitempty"` // the relay speaks to the holders, and to no gateway
	Provider Provider `json:"provider,omitzero"`
}

// Provider is an OpenID provider, at which the console is a public client.
type Provider struct {
	AuthorizationURL string   `json:"authorization_url"`
	TokenURL         string   `json:"token_url"`
	ClientID         string   `json:"client_id"`
	Scopes           []string `json:"scopes,omitempty"`
}

// Site is the console with its settings. It is safe for concurrent use.
type Site struct {
	settings []byte
	policy   string
	gzipped  sync.Map // the compressed bytes of each file that was asked for, by its name
}

// New returns a Site.
func New(s Settings) *Site {
	withWords := struct {
		Settings
		Operations []dsv.AuditOp `json:"operations"`
		Outcomes   []string      `json:"outcomes"`
	}{s, dsv.AuditOps(), inquiry.Outcomes()}
	settings, _ := json.Marshal(withWords) // Plain fields always encode.
	return &Site{settings: settings, policy: securityPolicy(s.Provider)}
}

// securityPolicy returns the Content-Security-Policy. It demands Trusted Types and allows no way to make one, so the
// browser refuses to turn any string into markup.
func securityPolicy(p Provider) string {
	connect := "connect-src 'self'"
	if u, err := url.Parse(p.TokenURL); err == nil && u.Host != "" {
		connect += " https://" + u.Host
	}
	return strings.Join([]string{
		"default-src 'none'", "script-src 'self'", "style-src 'self'", "img-src 'self'", connect,
		"base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
		"require-trusted-types-for 'script'", "trusted-types 'none'",
	}, "; ")
}

// File returns the body of the response to r, and sets its headers in h. It reports false if there is no such file.
func (s *Site) File(h http.Header, r *http.Request) ([]byte, bool) {
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, Path), "index.html")
	body, err := s.read(name)
	if err != nil {
		return nil, false
	}
	h.Set("Content-Type", mediaTypes[path.Ext(name)])
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", s.policy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") { // Nodes throttle callers without a token by the byte.
		h.Set("Content-Encoding", "gzip")
		body = s.compress(name, body)
	}
	return body, true
}

func (s *Site) read(name string) ([]byte, error) {
	if name == "settings.json" {
		return s.settings, nil
	}
	return static.ReadFile("static/" + name)
}

func (s *Site) compress(name string, body []byte) []byte {
	if known, ok := s.gzipped.Load(name); ok {
		return known.([]byte)
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(body) // A buffer takes every write.
	_ = w.Close()
	s.gzipped.Store(name, out.Bytes())
	return out.Bytes()
}
