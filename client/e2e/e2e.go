// Package e2e adds end-to-end mode to a [client.Client]. In that mode no node sees a value or a token. The client
// splits and combines values itself, and talks to each node that holds a shard. It trusts only an answer that k nodes
// agree on, where k is the number of shards that rebuild a value.
//
// Use [New] or [FromEnv] in place of those of package client, with an end-to-end token or login and the cluster's
// fingerprint. Calls for status, audit and administration are not available, and fail with [client.CodeNeedsGateway].
//
// docs/design/end-to-end.md has the protocol. In this package, link.go connects to one member, gather.go sends a
// request to several, agree.go compares their answers, and discover.go finds out who the members are.
package e2e

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// New is [client.New] for a configuration that may have a Fingerprint.
func New(cfg client.Config) (*client.Client, error) {
	cfg.Connect = Transport{}.Connect
	return client.New(cfg)
}

// FromEnv is [client.FromEnv] with DSV_FINGERPRINT.
func FromEnv() (*client.Client, error) { return client.FromEnvWith(Transport{}.Connect) }

// Transport says how members are reached. The zero value uses TCP, through the proxy in HTTPS_PROXY if there is one.
type Transport struct {
	// Dial, if set, opens the connections below TLS.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Wrap, if set, is called for each request, which is then sent through the RoundTripper that it returns. That
	// RoundTripper sees the member's shards. member is "" while the client asks one of its endpoints which member it
	// is.
	Wrap func(member dsv.NodeID, next http.RoundTripper) http.RoundTripper
}

// Connect is the function for [client.Config.Connect]. It does not open a connection yet.
func (t Transport) Connect(cfg client.Config) (client.Holders, error) {
	if t.Dial == nil {
		t.Dial = dialWithProxy
	}
	s := t.newSession(cfg)
	if cfg.Token.Len() == 0 { // Such a session only logs in.
		return s, nil
	}
	return s.As(cfg.Token)
}

// newSession returns a session that has no key and no token yet.
func (t Transport) newSession(cfg client.Config) *session {
	return &session{
		cfg:        cfg,
		transport:  t,
		links:      map[string]*link{},
		balancers:  new(balancerDetector),
		refreshing: make(chan struct{}, 1),
	}
}

// session implements [client.Holders]. It is safe for concurrent use.
type session struct {
	cfg       client.Config
	transport Transport
	tls       *tls.Config
	name      string // of the token
	author    request.Author

	active     atomic.Pointer[cluster] // nil until k members have confirmed one
	refreshing chan struct{}           // a lock; unlike a mutex, waiting for it can be canceled
	pinned     *cluster                // the CONFIG of the fingerprint; nil until a node has supplied it; refreshing guards it
	avgLatency atomic.Int64            // a moving average over the rounds
	closed     atomic.Bool
	batcher    getBatcher
	balancers  *balancerDetector // shared with its successors

	mu    sync.Mutex
	links map[string]*link // by member key
}

func (s *session) Close() {
	s.closed.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.closeIdle()
	}
}
