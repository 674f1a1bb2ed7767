package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/limit"
)

// Handler serves the requests of peers. The pool calls it concurrently. ctx ends with the connection, and at the
// caller's deadline if there is one. The handler must not use req after it returns. The pool takes ownership of resp,
// and wipes it. An error that is or wraps a *dsv.Error reaches the caller as that error, without its cause. Any other
// error reaches it as an internal error, without its text.
type Handler func(ctx context.Context, from dsv.NodeID, kind byte, req []byte) (resp []byte, err error)

// PoolConfig configures a Pool.
type PoolConfig struct {
	Self    dsv.NodeID
	Members map[dsv.NodeID]string // addresses; Self may be among them and is ignored
	// Listener is where nodes with a smaller id connect; the pool closes it.
	Listener net.Listener
	Dial     dial.Func
	// Set ServerTLS, ClientTLS and PeerName together, or none of them. Without them, as in the simulation, the name in
	// a hello is trusted.
	ServerTLS *tls.Config
	ClientTLS func(dsv.NodeID) *tls.Config
	PeerName  func(*tls.ConnectionState) (dsv.NodeID, error)

	// Guest is offered each accepted connection after its TLS handshake. If the caller is no node, Guest answers it
	// and returns true, and the pool closes the connection. It may be nil.
	Guest func(conn net.Conn, state *tls.ConnectionState) bool

	// Stores is called for each connection. It returns errSealed while this node has no open store, and the pool then
	// makes and accepts no connections.
	Stores func() (Stores, error)

	Handler  Handler
	MaxFrame int // bytes of one frame, default 8 MiB
	// MaxInFlight is how many requests of one peer are handled at once, by default 1024. Further requests fail with
	// KindTooMany, and so do writes above 7/8 of the limit.
	MaxInFlight int
	Logger      *slog.Logger
}

// Defaults and limits.
const (
	DefaultMaxFrame    = 8 << 20
	DefaultMaxInFlight = 1024

	maxHandshakes    = 128             // connections not authenticated yet
	handshakeTimeout = 3 * time.Second // dial, TLS and hellos
	closeTimeout     = 10 * time.Second
)

// Pool keeps one connection to each other member, and sends and serves requests over it.
type Pool struct {
	cfg               PoolConfig
	process           uint64        // random, distinguishes this process from a former one
	dials             atomic.Uint64 // counts all dials, since the acceptor refuses a lower count than it has seen
	log               *slog.Logger
	encodedTooMany    []byte // errTooMany, encoded
	maxQueued         int    // bytes waiting for one peer
	ctx               context.Context
	cancel            context.CancelFunc
	wg                sync.WaitGroup // everything the pool started
	handshakes        limit.Conns    // connections not authenticated yet
	refusalLogLimiter limit.LogLimiter

	remotes atomic.Pointer[map[dsv.NodeID]*remote] // replaced as a whole at each change

	mu      sync.Mutex // also held while remotes changes, and while ctx is ended
	started bool
}

// NewPool makes a pool; nothing runs before Start.
func NewPool(cfg PoolConfig) *Pool {
	cfg.MaxFrame = cmp.Or(cfg.MaxFrame, DefaultMaxFrame)
	cfg.MaxInFlight = cmp.Or(cfg.MaxInFlight, DefaultMaxInFlight)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.ServerTLS != nil {
		cfg.ServerTLS = withFullTLSRecords(cfg.ServerTLS)
	}
	p := &Pool{
		cfg: cfg, log: cfg.Logger, encodedTooMany: encodeError(errTooMany), maxQueued: 2 * cfg.MaxFrame,
		process: rand.Uint64(),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.remotes.Store(&map[dsv.NodeID]*remote{})
	p.SetMembers(cfg.Members)
	return p
}

// SetMembers replaces the list of members. It closes the connections to removed members and to changed addresses.
func (p *Pool) SetMembers(members map[dsv.NodeID]string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, now := *p.remotes.Load(), map[dsv.NodeID]*remote{}
	for id, addr := range members {
		if id == p.cfg.Self {
			continue
		}
		if now[id] = old[id]; now[id] == nil || now[id].addr != addr {
			now[id] = &remote{id: id, addr: addr}
			if p.started && p.ctx.Err() == nil {
				p.dial(now[id])
			}
		}
	}
	p.remotes.Store(&now)
	for id, r := range old {
		if now[id] != r {
			r.close()
		}
	}
}

// dialsTo reports whether this node dials another one, which it does if that has the larger id.
func (p *Pool) dialsTo(id dsv.NodeID) bool { return p.cfg.Self < id }

// dial keeps a connection to a node, unless that node dials this one.
func (p *Pool) dial(r *remote) {
	if p.dialsTo(r.id) {
		p.wg.Go(func() { p.dialLoop(r) })
	}
}

// remote returns the member with that id, or nil if the id is unknown or this node's own.
func (p *Pool) remote(id dsv.NodeID) *remote { return (*p.remotes.Load())[id] }

// withFullTLSRecords turns off the small TLS records that crypto/tls begins with, which would cut every batch into many
// writes.
func withFullTLSRecords(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.DynamicRecordSizingDisabled = true
	return c
}

// Start accepts and dials until ctx ends or Close. It is called once.
func (p *Pool) Start(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.started || p.ctx.Err() != nil {
		return
	}
	p.started = true
	context.AfterFunc(ctx, p.stop)
	if p.cfg.Listener != nil {
		p.wg.Go(p.acceptLoop)
	}
	for _, r := range *p.remotes.Load() {
		p.dial(r)
	}
}

// Close ends every connection and call and waits for what the pool started, at
// most 10 s for handlers that do not heed their context. It may be called
// again.
func (p *Pool) Close() {
	p.stop()
	done := make(chan struct{})
	go func() { p.wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(closeTimeout):
		p.log.Error("peer: handlers still run after the pool was closed")
	}
}

func (p *Pool) stop() {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	if p.cfg.Listener != nil {
		_ = p.cfg.Listener.Close()
	}
	for _, r := range *p.remotes.Load() {
		r.close()
	}
}

// Connected reports whether a call to the node would be sent now.
func (p *Pool) Connected(id dsv.NodeID) bool {
	_, err := p.mux(id)
	return err == nil
}

// RTT is the smoothed round trip to the node, measured each second; 0
// without a connection or before the first measurement.
func (p *Pool) RTT(id dsv.NodeID) time.Duration {
	m, err := p.mux(id)
	if err != nil {
		return 0
	}
	return time.Duration(m.rtt.Load())
}

// Call sends a request and waits for the response, which the caller may keep. The handler gets ctx's deadline. A pool
// has no connection to its own node.
//
// After ErrNotConnected, ErrTooLarge and ErrBusy, nothing was sent. After ctx's error and ErrConnLost, the request may
// or may not have been handled. Any other error is the handler's *dsv.Error, or has KindTooMany if the handler did not
// run.
func (p *Pool) Call(ctx context.Context, to dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m, err := p.mux(to)
	if err != nil {
		return nil, err
	}
	var left time.Duration
	if t, ok := ctx.Deadline(); ok {
		if left = time.Until(t); left <= 0 {
			return nil, context.DeadlineExceeded
		}
	}
	type result struct {
		resp []byte
		err  error
	}
	answer := make(chan result, 1)
	id, err := m.request(kind, left, req, func(resp []byte, err error) { answer <- result{resp, err} })
	if err != nil {
		return nil, err
	}
	select {
	case r := <-answer:
		return r.resp, r.err
	case <-ctx.Done():
		m.removePending(id)
		return nil, ctx.Err()
	}
}

// Go sends a request without a deadline and returns at once. done gets the result, once. It runs on a goroutine of the
// connection, or before Go returns if nothing could be sent. It must not block, and the caller must hold no lock that
// done takes. Once the returned AbandonFunc was called, done does not start any more.
func (p *Pool) Go(to dsv.NodeID, kind byte, req []byte, done func(resp []byte, err error)) AbandonFunc {
	m, err := p.mux(to)
	var id uint64
	if err == nil {
		id, err = m.request(kind, 0, req, done)
	}
	if err != nil {
		done(nil, err)
		return alreadyDone
	}
	return func(released func()) { m.abandon(id, released) }
}

// AbandonFunc stops waiting for a response. It calls released once the request no longer loads the connection: when the
// response has arrived, the connection has ended, or 5 s have passed. released must not block.
type AbandonFunc func(released func())

func alreadyDone(released func()) { released() }

func (p *Pool) mux(to dsv.NodeID) (*mux, error) {
	if r := p.remote(to); r != nil {
		if m := r.cur.Load(); m != nil {
			return m, nil
		}
	}
	return nil, ErrNotConnected
}
