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

	"github.com/go-chi/chi/v5"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/limit"
)

const (
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 30 * time.Second
	writeTimeout      = 60 * time.Second
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 4 << 10 // net/http adds 4 KiB; tiny headers take twenty times their size
	maxHeaders        = 100     // names, as in Apache httpd

	maxHeld     = 512 << 20 // bytes of bodies, shards and values, of all requests under way
	maxWatching = 4096
)

// Config of a Server. It has no defaults: package node has checked it.
type Config struct {
	// State returns the node's coordinator, or nil and why the node is sealed. It is
	// asked on every request and must not block.
	State func() (c Coordinator, sealed string)
	// Checks are the named checks behind /readyz, beside the seal. need is its parameter "for": "", "read" or "write".
	Checks  func(need string) []Check
	Metrics func(AddMetric) // the node's own figures
	Log     *slog.Logger    // access at debug, internal errors at error

	// Other protocols on the same port, by their name in ALPN. Each function owns its
	// connection, which counts as unauthenticated until it calls known; the TLS settings of Serve
	// must offer them.
	Other map[string]func(c *tls.Conn, known func())

	MaxValue       int           // bytes
	MaxInFlight    int           // requests at a time; see crowd.Share
	RequestTimeout time.Duration // until the coordinator must have answered
}

// Check is one named check of /readyz. Reason is shown to anyone who asks: it
// names no secret.
type Check struct {
	Name   string
	OK     bool
	Reason string // why not; if OK, what is wrong all the same
}

// AddMetric takes one figure for /metrics: a counter if its name ends in _total, else a gauge. No label names a secret or a caller.
type AddMetric func(name, help string, value float64, labels map[string]string)

// Server serves the API. It answers 503 to everything but the probes while the node is sealed.
type Server struct {
	cfg      Config
	inFlight limit.Quota // requests
	watching limit.Quota // requests that wait for changes
	memory   limit.Quota // bytes
	bodies   limit.Quota // that are being read, see perByte
	mostHeld int64       // bytes
	draining atomic.Bool
	duration *prometheus.HistogramVec // of requests
	router   chi.Router
	http     *http.Server
	guests   limit.Conns
	resting  atomic.Int64 // connections, see goOn
}

// New makes a Server; nothing listens yet.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, router: chi.NewRouter(), mostHeld: maxHeld}
	s.duration = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "dsv_http_request_duration_seconds",
		Help:    "Time from a request's headers to its answer.",
		Buckets: []float64{.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5},
	}, []string{"route", "method", "code"})
	s.register()
	s.http = &http.Server{
		Handler:           s.router,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, guestKey{}, guestUnder(c))
		},
		ConnState: s.goOn,
		ErrorLog:  slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
	}
	// Setting this turns HTTP/2 off. Its connections carry hundreds of requests each, and
	// the limits on strangers count connections.
	s.http.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){}
	for name, serve := range cfg.Other {
		s.http.TLSNextProto[name] = func(_ *http.Server, c *tls.Conn, _ http.Handler) {
			g := guestUnder(c)
			serve(c, func() { g.enter(); g.Allow(math.MaxInt64) })
		}
	}
	return s
}

// Serve answers on l until Shutdown, then returns nil. It owns l.
func (s *Server) Serve(l net.Listener, conf *tls.Config) error {
	s.http.TLSConfig = conf.Clone()
	if err := s.http.ServeTLS(limit.Listener{Listener: l, Wrap: s.admit}, "", ""); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Drain makes /readyz say that the node is not ready. Everything else is served on, and each
// answer asks its client to open a new connection, so that none is left idle when Shutdown
// closes it.
func (s *Server) Drain() { s.draining.Store(true) }

// Shutdown stops listening, waits for the requests in flight until ctx ends,
// then cuts them off. That is no fault of the server: a backup may take hours. Idempotent.
func (s *Server) Shutdown(ctx context.Context) {
	if s.http.Shutdown(ctx) != nil {
		s.cfg.Log.Warn("this node stops, and cuts off the requests and backups that have not ended")
		_ = s.http.Close()
	}
}

// Coordinator is what the API asks of package coordinator. Every method but Authenticate
// judges the session again by itself, ends by the context's deadline, and
// returns *dsv.Error where a caller can do something about it.
//
// Values handed over belong to the coordinator; values it returns (Found.Value)
// belong to the API, which wipes them.
type Coordinator interface {
	Authenticate(ctx context.Context, proof dsv.Secret) (*coordinator.Session, error)

	envfile.Secrets

	Get(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	Head(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	History(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.History, error)
	List(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, o dsv.ListOptions) (dsv.Names, error)
	Namespaces(ctx context.Context, s *coordinator.Session, o dsv.ListOptions) (dsv.Namespaces, error)
	Changes(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, prefix string, from *dsv.Position) (dsv.Changes, error)
	Shards(ctx context.Context, s *coordinator.Session, p dsv.Path) (dsv.Shards, error)
	Operation(ctx context.Context, s *coordinator.Session, id dsv.TxID) (dsv.Outcome, error)
	Status(ctx context.Context, s *coordinator.Session) (dsv.Status, error)

	Reshare(ctx context.Context, m coordinator.Command, k dsv.KeeperSet) error
	Rotate(ctx context.Context, m coordinator.Command) error

	SettingScope() (dsv.SettingScope, error)
	PutSetting(ctx context.Context, s dsv.Setting) (dsv.SettingApplied, error)
	ListTokens(ctx context.Context, s *coordinator.Session, after string) (list []dsv.Token, next string, err error)
}
