package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	minBackoff        = 50 * time.Millisecond
	maxBackoff        = time.Second
	backoffResetAfter = 5 * time.Second // a connection that lasted so long resets the backoff
)

// remote is another member and the connection to it, if any.
type remote struct {
	id            dsv.NodeID
	addr          string
	cur           atomic.Pointer[mux] // nil without a connection
	helloRevision atomic.Uint64       // the revision of the settings in its last hello that proved its store

	// These limits outlive a connection, as its handlers do. Otherwise a peer could reset them by reconnecting.
	inFlight   atomic.Int32
	heldBytes  atomic.Int64 // of the requests in flight, and of responses that are not queued yet
	logLimiter limit.LogLimiter

	mu       sync.Mutex  // for setting cur
	newest   *wire.Hello // the newest hello that was admitted
	draining []*mux      // connections that were replaced after a renewal, the oldest first
	closed   atomic.Bool // it is no member any more, or the pool is closed; set under mu
}

// install makes m the current connection. It ends the one before, or lets that drain after a renewal. It refuses a
// connection that its dialer opened before the newest one.
func (r *remote) install(m *mux) error {
	r.mu.Lock()
	if r.closed.Load() {
		r.mu.Unlock()
		return errClosed
	}
	if m.hello.Process == r.newest.GetProcess() && m.hello.Dial < r.newest.GetDial() {
		r.mu.Unlock()
		return errReplaced
	}
	r.newest = m.hello
	old := r.cur.Swap(m)
	if old != nil && m.renews(old) {
		old = r.drain(old)
	}
	r.mu.Unlock()
	if old != nil {
		old.fail(errReplaced)
	}
	return nil
}

func (r *remote) close() {
	r.mu.Lock()
	r.closed.Store(true)
	open := slices.Clone(r.draining)
	if m := r.cur.Load(); m != nil {
		open = append(open, m)
	}
	r.mu.Unlock()
	for _, m := range open {
		m.fail(errClosed)
	}
}

// dialLoop keeps one connection to a node with a larger id.
func (p *Pool) dialLoop(r *remote) {
	backoff, lastLogged := minBackoff, ""
	for p.ctx.Err() == nil && !r.closed.Load() {
		began := time.Now()
		m, err := p.connect(r, p.dials.Add(1))
		if errors.Is(err, errSealed) { // this node is sealed
			sleep.For(p.ctx, minBackoff)
			continue
		}
		if err == nil {
			p.log.Info("peer: connected", "peer", r.id, "addr", r.addr)
			err = p.runDialed(m)
			if lastLogged = ""; time.Since(m.createdAt) >= backoffResetAfter {
				backoff = minBackoff
			}
		}
		if p.ctx.Err() != nil {
			return
		}
		if err != nil && err.Error() != lastLogged {
			lastLogged = err.Error()
			p.log.Warn("peer: no connection", "peer", r.id, "addr", r.addr, "err", err)
		}
		if m == nil && time.Since(began) >= admitTimeout { // the attempt has already waited to be admitted
			backoff = minBackoff
		}
		sleep.For(p.ctx, backoff/2+rand.N(backoff/2+1))
		backoff = min(2*backoff, maxBackoff)
	}
}

// runDialed serves a connection until it fails, and returns why. It returns nil when the connection is to be replaced,
// and that goes on serving meanwhile.
func (p *Pool) runDialed(m *mux) error {
	ended := make(chan error, 1)
	p.wg.Go(func() { ended <- m.run() })
	select {
	case err := <-ended:
		return err
	case <-m.redial:
		return nil
	}
}

// connect dials, authenticates both sides and installs the connection.
func (p *Pool) connect(r *remote, n uint64) (*mux, error) {
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTimeout)
	defer cancel()
	stores, err := p.cfg.Stores()
	if err != nil {
		return nil, err
	}
	raw, err := p.cfg.Dial.TCP(ctx, r.addr)
	if err != nil {
		return nil, err
	}
	return establish(ctx, raw, func(ctx context.Context, raw net.Conn) (*mux, error) {
		return p.clientHandshake(ctx, r, raw, stores, n)
	})
}

// establish installs a dialed or accepted connection if its hellos succeed before ctx ends. Otherwise it closes it.
func establish(ctx context.Context, raw net.Conn, hellos func(context.Context, net.Conn) (*mux, error)) (*mux, error) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	m, err := hellos(ctx, raw)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	if !stop() {
		err = ctx.Err()
	} else if err = m.remote.install(m); err == nil {
		return m, nil
	}
	m.fail(err)
	return nil, err
}

func (p *Pool) clientHandshake(ctx context.Context, r *remote, raw net.Conn, stores Stores, n uint64) (*mux, error) {
	var config *tls.Config
	if p.cfg.ClientTLS != nil {
		config = withFullTLSRecords(p.cfg.ClientTLS(r.id))
	}
	l, err := p.handshake(ctx, raw, tls.Client, config)
	if err != nil {
		return nil, err
	}
	if config != nil && l.peerName != r.id {
		return nil, fmt.Errorf("peer: the certificate is of %s, not %s", l.peerName, r.id)
	}
	localHello, err := p.sendHello(l, stores, n)
	if err != nil {
		return nil, err
	}
	remoteHello, refusal := readHello(l.r)
	if errors.Is(refusal, errRefused) { // a hello may follow
		remoteHello, _ = readHello(l.r)
	}
	if remoteHello == nil {
		return nil, refusal
	}
	if dsv.NodeID(remoteHello.Node) != r.id || remoteHello.Dial != n {
		return nil, fmt.Errorf("%w: %s answered as %s", errFrame, r.id, remoteHello.Node)
	}
	// A peer that refuses this node is checked too, because its hello may reveal a revocation: see Peers.HelloRevision.
	unproven := p.awaitAdmission(ctx, r, &l, remoteHello)
	if err := cmp.Or(refusal, unproven); err != nil {
		return nil, err
	}
	return newMux(p, r, localHello, l), nil
}

func (p *Pool) sendHello(l link, stores Stores, dial uint64) (*wire.Hello, error) {
	h := stores.Hello(l.binding)
	h.Process, h.Dial, h.Node = p.process, dial, string(p.cfg.Self)
	_, err := l.nc.Write(appendHello(nil, h))
	return h, err
}
