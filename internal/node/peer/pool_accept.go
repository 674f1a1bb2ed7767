package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

func (p *Pool) acceptLoop() {
	for {
		raw, err := p.cfg.Listener.Accept()
		switch {
		case err == nil:
			p.startHandshake(raw)
		case p.ctx.Err() != nil:
			return
		case errors.Is(err, net.ErrClosed):
			p.log.Error("peer: the listener was closed", "err", err)
			return
		default: // out of file descriptors and the like
			p.log.Error("peer: accept", "err", err)
			sleep.For(p.ctx, minBackoff)
		}
	}
}

// startHandshake runs the handshake of an accepted connection in the background. At most maxHandshakes run at once.
func (p *Pool) startHandshake(raw net.Conn) {
	p.handshakes.AddByHost(raw, maxHandshakes)
	p.wg.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, handshakeTimeout)
		m, err := establish(ctx, raw, p.serverHandshake)
		cancel()
		p.handshakes.Remove(raw)
		if errors.Is(err, errGuest) {
			return
		}
		if err != nil {
			p.logRefusal(raw.RemoteAddr().String(), err)
			return
		}
		shouldLog := m.remote.logLimiter.Allow(raw.RemoteAddr().String())
		if shouldLog {
			p.log.Info("peer: connected", "peer", m.remote.id, "addr", raw.RemoteAddr().String())
		}
		if err = m.run(); shouldLog && p.ctx.Err() == nil && !m.replaced.Load() {
			p.log.Warn("peer: no connection", "peer", m.remote.id, "err", err)
		}
	})
}

func (p *Pool) logRefusal(addr string, err error) {
	host, _, _ := net.SplitHostPort(addr)
	reason := fmt.Sprintf("%.300s", err) // it may quote what an unauthenticated client has sent
	if p.ctx.Err() == nil && p.refusalLogLimiter.Allow(host+reason) {
		p.log.Warn("peer: connection refused", "addr", addr, "err", reason)
	}
}

// errGuest ends a connection that PoolConfig.Guest has answered.
var errGuest = errors.New("peer: the caller is no node")

// serverHandshake authenticates both sides of an accepted connection.
func (p *Pool) serverHandshake(ctx context.Context, raw net.Conn) (*mux, error) {
	l, err := p.handshake(ctx, raw, tls.Server, p.cfg.ServerTLS)
	if err != nil {
		return nil, err
	}
	if p.cfg.Guest != nil && p.cfg.Guest(l.nc, &l.state) {
		return nil, errGuest
	}
	h, err := readHello(l.r)
	if errors.Is(err, errVersion) {
		refuse(l.nc, err)
	}
	if err != nil {
		return nil, err
	}
	r, err := p.checkHello(h, l.peerName)
	stores, sealed := p.cfg.Stores()
	if err = cmp.Or(err, sealed); err != nil {
		refuse(l.nc, err)
		return nil, err
	}
	denied := p.awaitAdmission(ctx, r, &l, h)
	// A denied node still gets a hello, because a node that runs on a former disk must learn that the tokens have
	// changed.
	if denied != nil {
		refuse(l.nc, denied)
	}
	if _, err := p.sendHello(l, stores, h.Dial); denied != nil || err != nil {
		return nil, cmp.Or(denied, err)
	}
	return newMux(p, r, h, l), nil
}

// checkHello returns the member that has sent a hello, or an error if the sender may not connect. name is the node in
// the certificate, or "" without TLS.
func (p *Pool) checkHello(h *wire.Hello, name dsv.NodeID) (*remote, error) {
	node := dsv.NodeID(h.Node)
	r := p.remote(node)
	switch {
	case p.cfg.ServerTLS != nil && name != node:
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "the certificate is of another node than the hello")
	case r == nil:
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "the node is no other member of this cluster")
	case node >= p.cfg.Self:
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "the node with the smaller id dials")
	}
	return r, nil
}

// refuse sends an authenticated node the reason why its connection is refused.
func refuse(nc net.Conn, err error) {
	b := encodeError(err)
	_ = nc.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = nc.Write(append(appendHeader(nil, frameError, 0, len(b)), b...))
}
