package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

const (
	backoffMin = 50 * time.Millisecond
	backoffMax = time.Second
	steadyTime = 5 * time.Second // a connection that held so long ends a streak of failures
	readBuffer = 64 << 10
)

// remote is another member and the connection to it, if any.
type remote struct {
	id   dsv.NodeID
	addr string
	cur  atomic.Pointer[mux] // nil: none

	mu     sync.Mutex  // for setting cur
	newest *wire.Hello // that was let in
	closed bool
}

// install makes m the current connection and then ends the one before. It refuses
// a connection that its dialer opened before the newest one.
func (r *remote) install(m *mux) error {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return errClosed
	}
	if m.hello.Process == r.newest.GetProcess() && m.hello.Dial < r.newest.GetDial() {
		r.mu.Unlock()
		return errReplaced
	}
	r.newest = m.hello
	old := r.cur.Swap(m)
	r.mu.Unlock()
	if old != nil {
		old.fail(errReplaced)
	}
	return nil
}

// left reports whether it is no member any more.
func (r *remote) left() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closed
}

func (r *remote) close() {
	r.mu.Lock()
	r.closed = true
	m := r.cur.Load()
	r.mu.Unlock()
	if m != nil {
		m.fail(errClosed)
	}
}

// dialLoop keeps one connection to a node with a larger id.
func (p *Pool) dialLoop(r *remote) {
	backoff, said := backoffMin, ""
	for n := uint64(1); p.ctx.Err() == nil && !r.left(); n++ {
		began := time.Now()
		m, err := p.connect(r, n)
		if errors.Is(err, errSealed) { // this node is sealed
			p.pause(backoffMin)
			continue
		}
		if err == nil {
			p.log.Info("peer: connected", "peer", r.id, "addr", r.addr)
			err = m.run()
			if said = ""; time.Since(m.born) >= steadyTime {
				backoff = backoffMin
			}
		}
		if p.ctx.Err() != nil {
			return
		}
		if err.Error() != said {
			said = err.Error()
			p.log.Warn("peer: no connection", "peer", r.id, "addr", r.addr, "err", err)
		}
		if m == nil && time.Since(began) >= admitFor { // the attempt has already waited to be admitted
			backoff = backoffMin
		}
		p.pause(backoff/2 + rand.N(backoff/2+1))
		backoff = min(2*backoff, backoffMax)
	}
}

// pause waits, at most until the pool is closed.
func (p *Pool) pause(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-p.ctx.Done():
	}
}

// connect dials, authenticates both sides and installs the connection.
func (p *Pool) connect(r *remote, n uint64) (*mux, error) {
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTime)
	defer cancel()
	stores, err := p.stores()
	if err != nil {
		return nil, err
	}
	raw, err := p.cfg.Dial(ctx, "tcp", r.addr)
	if err != nil {
		return nil, err
	}
	raw = eagerly(raw)
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	m, err := p.greet(ctx, r, raw, stores, n)
	if err == nil && !stop() {
		err = ctx.Err()
	}
	if err == nil {
		err = r.install(m)
	}
	if err != nil {
		stop()
		_ = raw.Close()
		return nil, err
	}
	return m, nil
}

func (p *Pool) greet(ctx context.Context, r *remote, raw net.Conn, stores Stores, n uint64) (*mux, error) {
	var binding []byte
	nc, good := raw, func() error { return nil }
	if p.cfg.ClientTLS != nil {
		cfg := wholeRecords(p.cfg.ClientTLS(r.id))
		tc := tls.Client(raw, cfg)
		name, exported, err := p.handshake(ctx, tc)
		if err != nil {
			return nil, err
		}
		if name != r.id {
			return nil, fmt.Errorf("peer: the certificate is of %s, not %s", name, r.id)
		}
		nc, binding, good = tc, exported, recheck(cfg, tc)
	}
	mine := &wire.Hello{Process: p.process, Dial: n, Node: string(p.cfg.Self), Stores: stores.Prove(binding)}
	if _, err := nc.Write(appendHello(nil, mine)); err != nil {
		return nil, err
	}
	br := bufio.NewReaderSize(nc, readBuffer)
	theirs, err := readHello(br)
	if err != nil {
		return nil, err
	}
	if dsv.NodeID(theirs.Node) != r.id || theirs.Dial != n {
		return nil, fmt.Errorf("%w: %s answered as %s", errFrame, r.id, theirs.Node)
	}
	if err := p.letIn(ctx, r.id, binding, theirs.Stores); err != nil {
		return nil, err
	}
	return newMux(p, r, mine, nc, raw, br, p.stillGood(good, r.id, binding, theirs)), nil
}

// handshake returns the node at the other end of tc, and 32 bytes that both ends know and no other
// connection has.
func (p *Pool) handshake(ctx context.Context, tc *tls.Conn) (name dsv.NodeID, binding []byte, err error) {
	if err := tc.HandshakeContext(ctx); err != nil {
		return "", nil, err
	}
	cs := tc.ConnectionState()
	if name, err = p.cfg.PeerName(&cs); err != nil {
		return "", nil, err
	}
	binding, err = cs.ExportKeyingMaterial("EXPORTER-dsv-hello", nil, 32)
	return name, binding, err
}
