package keeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/dsvault/dsv/internal/crowd"
)

// Limits of a keeper.
const (
	maxNodes      = 512
	headerTimeout = 5 * time.Second // TLS handshake, and the headers of a request
	bodyTimeout   = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	closeTimeout  = 2 * time.Second
)

// ServerConfig is what a keeper process needs: nothing about nodes or other
// keepers.
type ServerConfig struct {
	Listener net.Listener // the Server closes it
	TLS      *tls.Config  // must demand and verify a client certificate
	// Caller tells the whole SPIFFE ID of the node that a verified connection
	// belongs to. Shares are filed by it.
	Caller func(*tls.ConnectionState) (string, error)
	// Identity is what nodes are told of the keeper's certificates; it may be nil.
	Identity interface {
		Refuses() bool
		Trusts() string
	}
	Logger *slog.Logger // nil: silent

	// Insecure allows a nil TLS: any caller then is the node it says it is.
	// For simulations only.
	Insecure bool
	// InsecurePersistDir makes the keeper write shares to a folder and read
	// them at start. That undoes what a keeper is for: whoever copies that folder
	// from a threshold of keepers has the root keys. For keepers on the machine
	// of all their nodes, which protect nothing; every start logs a warning.
	InsecurePersistDir string
}

// Server is a keeper: it holds one share of a root key for each node, in
// memory only, and gives it back to that node alone.
type Server struct {
	cfg   ServerConfig
	log   *slog.Logger
	table *table
	http  *http.Server

	strangers, nodes crowd.Crowd // their connections: see watch
}

// NewServer checks cfg and makes a keeper, which serves when Run is called.
func NewServer(cfg ServerConfig) (*Server, error) {
	if (cfg.TLS == nil) != cfg.Insecure || cfg.TLS != nil && (cfg.TLS.ClientAuth < tls.RequireAnyClientCert || cfg.Caller == nil) {
		return nil, errors.New("keeper: a keeper needs TLS that demands a client certificate, and Caller to name its node")
	}
	s := &Server{cfg: cfg, log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), table: newTable(maxNodes)}
	if !s.table.mem.locked {
		s.log.Warn("the shares are not locked in memory and may be swapped out: raise the limit of locked memory (ulimit -l)")
	}
	if cfg.InsecurePersistDir != "" {
		s.log.Warn("INSECURE: this keeper writes its shares of root keys to a folder; do so only where you try DSV out", "dir", cfg.InsecurePersistDir)
		if err := s.table.persistTo(cfg.InsecurePersistDir); err != nil {
			s.table.close()
			return nil, err
		}
	}
	var http1 http.Protocols
	http1.SetHTTP1(true)
	s.http = &http.Server{
		Handler:           s.routes(),
		Protocols:         &http1,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       bodyTimeout,
		WriteTimeout:      bodyTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnState:         s.watch,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	return s, nil
}

// Run serves until ctx ends, waits for requests under way for up to two
// seconds, and forgets every share.
func (s *Server) Run(ctx context.Context) error {
	defer s.table.close() // a request still under way finds it closed
	ended := make(chan error, 1)
	stop := context.AfterFunc(ctx, func() {
		late, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		err := s.http.Shutdown(late)
		if err != nil {
			err = s.http.Close()
		}
		ended <- err
	})
	defer stop()
	l := s.cfg.Listener
	if s.cfg.TLS != nil {
		l = tls.NewListener(listener{l}, s.cfg.TLS)
	}
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("keeper: serve: %w", err)
	}
	return <-ended
}
