package api

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/node/tracing"
)

const (
	readHeaderTimeout = 15 * time.Second // also of a handshake, which must outlast a crowd of new clients
	readTimeout       = 30 * time.Second
	writeTimeout      = 60 * time.Second
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 4 << 10 // net/http adds 4 KiB; tiny headers take twenty times their size in memory
)

// Config configures a Server. It has no defaults and is not validated here.
type Config struct {
	// Protocols are served side by side. The first one also answers requests that match no route.
	Protocols []Protocol
	// EndToEnd, if set, is served on the connections of end-to-end clients, which are the only ones to present a
	// certificate.
	EndToEnd Protocol

	// State returns the node's gateway, or nil and the reason why the node is sealed. It is called for
	// every request and must not block.
	State func() (g *Gateway, sealed string)
	// Checks returns the checks of /readyz other than the seal. need is "", "read" or "write".
	Checks func(need string) []Check
	// Findings returns the latest findings, for /readyz?verbose. It may be nil.
	Findings func() []dsv.Finding
	// Metrics adds the node's own metrics to /metrics.
	Metrics func(metrics.Add)
	// Log gets each request at level debug, and internal errors at level error.
	Log *slog.Logger
	// Audit receives the audit records of requests. If it is nil, none are written.
	Audit *audit.Log
	// Proxies may tell the addresses of their clients.
	Proxies Proxies
	// Tracer traces the requests that need a gateway. With nil there are no traces.
	Tracer *tracing.Tracer

	// OtherProtocols has the handlers of protocols other than HTTP, by their ALPN names, which the TLS configuration of
	// Serve must offer. A handler owns its connection, which counts as unauthenticated until the handler calls
	// markAuthenticated.
	OtherProtocols map[string]func(c *tls.Conn, markAuthenticated func())

	MaxValue       int           // bytes
	MaxInFlight    int           // requests at a time, divided among callers by a limit.Quota
	RequestTimeout time.Duration // how long the gateway has for a request
}

// Server serves the API. While the node is sealed, it answers 503 on all routes that need a gateway.
type Server struct {
	cfg           Config
	http          *http.Server
	router        *router
	conns         connLimiter
	firstRequests firstRequests
	quotas        quotas
	duration      *prometheus.HistogramVec // of requests
	draining      atomic.Bool
}

// New returns a Server that does not listen yet. It panics if two routes have the same method and pattern.
func New(cfg Config) *Server {
	s := &Server{
		cfg:      cfg,
		quotas:   quotas{maxInFlight: int64(cfg.MaxInFlight), maxMemory: maxMemory},
		duration: newDurationHistogram(),
	}
	s.conns.proxies = cfg.Proxies.Protocol
	s.router = newRouter(cfg.Protocols, s.serve)
	s.http = &http.Server{
		Handler:           s.withEndToEnd(s.Handler()),
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       withConn,
		ConnState:         s.connStateChanged,
		ErrorLog:          slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
		// Setting this map turns HTTP/2 off. An HTTP/2 connection carries hundreds of requests, and the
		// limits on unauthenticated clients count connections.
		TLSNextProto: map[string]func(*http.Server, *tls.Conn, http.Handler){},
	}
	for name, serve := range cfg.OtherProtocols {
		s.http.TLSNextProto[name] = func(_ *http.Server, c *tls.Conn, _ http.Handler) {
			conn := clientConnOf(c)
			serve(c, func() {
				conn.beginAuthenticated()
				conn.Allow(math.MaxInt64)
			})
		}
	}
	return s
}

func (s *Server) connStateChanged(conn net.Conn, state http.ConnState) {
	s.firstRequests.stateChanged(conn, state)
	s.conns.stateChanged(conn, state)
}

// Handler returns the routes with their pipeline. The limits on connections apply only through Serve.
func (s *Server) Handler() http.Handler { return s.router }

// Serve answers on l until Shutdown, and then returns nil. It closes l.
func (s *Server) Serve(l net.Listener, conf *tls.Config) error {
	s.http.TLSConfig = conf.Clone()
	s.firstRequests.listener.Store(&l)
	defer s.firstRequests.listener.Store(nil)
	err := s.http.ServeTLS(limit.Listener{Listener: l, Wrap: s.conns.wrap}, "", "")
	if errors.Is(err, http.ErrServerClosed) || s.firstRequests.stopped.Load() {
		return nil
	}
	return err
}

// Drain makes /readyz report that the node is not ready. All else is still served, and each response asks its client to
// open a new connection, so that none is idle when Shutdown closes it.
func (s *Server) Drain() { s.draining.Store(true) }

// Shutdown stops listening, waits for the requests in flight until ctx ends, and then cuts them off. That is
// no error, as a backup may take hours. Shutdown may be called more than once.
func (s *Server) Shutdown(ctx context.Context) {
	if s.draining.Load() {
		s.firstRequests.closeAndWait(ctx)
	}
	if s.http.Shutdown(ctx) != nil {
		s.cfg.Log.Warn("this node stops, and cuts off the requests and backups that have not ended")
		_ = s.http.Close()
	}
}
