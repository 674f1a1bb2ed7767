package keeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/limit"
)

// Limits of a keeper.
const (
	maxNodes      = 512
	headerTimeout = 5 * time.Second // TLS handshake, and the headers of a request
	bodyTimeout   = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	closeTimeout  = 2 * time.Second

	// These keep its connections within 64 MB.
	maxUnauthenticated = 64       // connections that have not shown a node's certificate yet
	maxNodeConns       = maxNodes // connections of nodes, which need one each
	maxRequest         = 4 << 10  // bytes of a request's header and body
)

// ServerConfig is what a keeper process needs: nothing about nodes or other
// keepers.
type ServerConfig struct {
	Listener net.Listener // the Server closes it
	TLS      *tls.Config  // must demand and verify a client certificate
	// Caller returns the full SPIFFE ID of the node on a verified connection. Shares are stored under that ID.
	Caller func(*tls.ConnectionState) (string, error)
	// Identity reports the state of the keeper's certificates to the nodes. It may be nil.
	Identity interface {
		RejectsFiles() bool
		TrustedCAs() string
	}
	Logger *slog.Logger // nil: silent

	// Insecure allows a nil TLS, so that a caller's claim to be a node is believed. It is for simulations only.
	Insecure bool
	// InsecurePersistDir makes the keeper write shares to a folder and read them at start. That defeats the purpose of
	// a keeper: whoever copies that folder from a threshold of keepers has the root keys. It is meant for keepers that
	// run on the same machine as all their nodes, and so protect nothing anyway. Every start logs a warning.
	InsecurePersistDir string
}

// Server is a keeper: it holds one share of a root key for each node, in
// memory only, and gives it back to that node alone.
type Server struct {
	cfg        ServerConfig
	log        *slog.Logger
	table      *table
	http       *http.Server
	logLimiter limit.LogLimiter

	unauthenticated, nodes limit.Conns // open connections: see trackConn
	counters               counters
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
	mux := http.NewServeMux()
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodPost} { // GET covers HEAD
		mux.HandleFunc(method+" "+pathShare, s.serve)
	}
	var http1 http.Protocols
	http1.SetHTTP1(true)
	s.http = &http.Server{
		Handler:           mux,
		Protocols:         &http1,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       bodyTimeout,
		WriteTimeout:      bodyTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnState:         s.trackConn,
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
		l = tls.NewListener(limit.Listener{Listener: l, Wrap: meter}, s.cfg.TLS)
	}
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("keeper: serve: %w", err)
	}
	return <-ended
}

// meter bounds what a connection may send before it is authenticated.
func meter(conn net.Conn) net.Conn { return limit.Meter(conn, limit.HandshakeBytes+maxRequest) }

// trackConn counts each connection against its limit. A connection counts as unauthenticated until its first request
// shows that the handshake is complete.
func (s *Server) trackConn(conn net.Conn, state http.ConnState) {
	c, ok := conn.(*tls.Conn)
	if !ok {
		return // in simulations
	}
	v := c.NetConn().(*limit.Metered)
	switch state {
	case http.StateNew:
		s.unauthenticated.AddByHost(v, maxUnauthenticated)
	case http.StateIdle:
		v.Allow(maxRequest)
	case http.StateActive:
		if v.Allow(maxRequest); s.unauthenticated.Remove(v) {
			id, _ := s.cfg.Caller(new(c.ConnectionState()))
			s.nodes.Add(v, id, maxNodeConns)
		}
	case http.StateClosed:
		s.unauthenticated.Remove(v)
		s.nodes.Remove(v)
	}
}

// serve authenticates the calling node, refuses any other client, and writes the response.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	s.counters.requests.Add(1)
	node, err := s.caller(r)
	if err != nil {
		w.Header().Set("Connection", "close") // the next handshake may show a newer certificate
		s.counters.refused.Add(1)
		http.Error(w, errNotNode.reason, errNotNode.status)
		return
	}
	a, err := s.do(node, r)
	defer clear(a.body)
	if err != nil {
		refused, ok := errors.AsType[refusal](err)
		if !ok {
			refused = refusal{http.StatusInternalServerError, "the share could not be kept"}
			s.log.Error("a share could not be kept", "err", err)
		}
		s.counters.refused.Add(1)
		http.Error(w, refused.reason, refused.status)
		return
	}
	w.Header().Set(headerGeneration, strconv.FormatUint(a.generation, 10))
	w.Header().Set(headerClaimed, strconv.FormatUint(a.claimed, 10))
	w.Header().Set(headerClaim, a.claim)
	w.Header().Set(headerDigest, a.digest)
	if id := s.cfg.Identity; id != nil {
		w.Header().Set(headerRefuses, strconv.FormatBool(id.RejectsFiles()))
		w.Header().Set(headerTrusts, id.TrustedCAs())
	}
	switch {
	case a.stored:
		s.counters.stored.Add(1)
		w.WriteHeader(http.StatusCreated)
	case len(a.body) == 0:
		w.WriteHeader(http.StatusNoContent)
	case r.Method != http.MethodHead:
		s.counters.served.Add(1)
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(a.body)
	}
}

func (s *Server) caller(r *http.Request) (string, error) {
	if s.cfg.TLS == nil {
		node, err := dsv.ParseNodeID(r.Header.Get(headerNode))
		return string(node), err
	}
	return s.cfg.Caller(r.TLS)
}

// do carries out a node's request.
func (s *Server) do(node string, r *http.Request) (response, error) {
	generation, err := strconv.ParseUint(r.Header.Get(headerGeneration), 10, 64)
	claim := r.Header.Get(headerClaim)
	switch {
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return s.table.get(node)
	case err != nil || generation == 0 || len(claim) > 64:
		return response{}, errMalformed
	case r.Method == http.MethodPost && claim != "":
		return s.table.claim(node, generation, claim)
	case r.Method != http.MethodPut || r.ContentLength < 1 || r.ContentLength > MaxShareSize:
		return response{}, errMalformed
	}
	share := make([]byte, r.ContentLength)
	defer clear(share)
	if _, err := io.ReadFull(r.Body, share); err != nil {
		return response{}, errMalformed
	}
	a, err := s.table.put(node, generation, claim, share)
	if a.stored && s.logLimiter.Allow(fmt.Sprint(node, " ", generation)) {
		s.log.Info("keeping a share", "node", node, "generation", generation)
	}
	return a, err
}
