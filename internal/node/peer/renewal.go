package peer

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"time"
)

// A connection keeps the certificates of its handshake, so a node that gets a new certificate needs new connections.
// The dialer opens the new one while the old one still serves. Both sides then send their requests over the new one,
// and let the old one drain: it delivers the outstanding responses, and its certificates are still rechecked.

const (
	// drainTimeout is how long a connection stays open after it was replaced. It is also how long it may wait to be
	// replaced, since the other node may ignore the request for that.
	drainTimeout = 20 * time.Second
	// maxDraining is how many replaced connections to one node stay open.
	maxDraining = 4
	// redialID is the id of a pong that asks the dialer for a new connection. No ping has this id.
	redialID = 0
)

var errRenewed = errors.New("peer: the connection has an old certificate")

// checkOwnCertificate begins to replace the connection if this node has got a new certificate. Only keepalive calls it.
func (m *mux) checkOwnCertificate() {
	if m.config == nil || m.drainUntil.Load() != 0 || sameChain(currentChain(m.config), m.localChain) {
		return
	}
	m.startDrainTimeout()
	if m.pool.dialsTo(m.remote.id) {
		m.requestRedial()
	} else {
		m.sendControl(framePong, redialID, nil)
	}
}

// requestRedial has dialLoop open a new connection. It has no effect on an accepted connection.
func (m *mux) requestRedial() {
	select {
	case m.redial <- struct{}{}:
	default:
	}
}

func (m *mux) startDrainTimeout() { m.drainUntil.Store(m.age() + int64(drainTimeout)) }

// drained reports whether the connection's drainTimeout has begun and passed.
func (m *mux) drained() bool {
	until := m.drainUntil.Load()
	return until != 0 && m.age() >= until
}

// renews reports whether m replaces old because one side has a new certificate. A dialer has no other reason to keep
// using old, so in all other cases no response will arrive there.
func (m *mux) renews(old *mux) bool {
	samePeerChain := slices.EqualFunc(m.state.PeerCertificates, old.state.PeerCertificates, (*x509.Certificate).Equal)
	sameCertificates := samePeerChain && sameChain(m.localChain, old.localChain)
	return m.hello.Process == old.hello.Process && !sameCertificates
}

// drain keeps a replaced connection open for drainTimeout. It returns an older one that the caller must end to make
// room, or nil. r.mu is held.
func (r *remote) drain(old *mux) (evicted *mux) {
	old.startDrainTimeout()
	old.replaced.Store(true)
	r.draining = slices.DeleteFunc(r.draining, func(m *mux) bool { return m.ctx.Err() != nil })
	if len(r.draining) == maxDraining {
		evicted = r.draining[0]
		r.draining = slices.Delete(r.draining, 0, 1)
	}
	r.draining = append(r.draining, old)
	return evicted
}

func sameChain(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }

// currentChain returns the certificates that c presents now, or nil if c has fixed ones.
func currentChain(c *tls.Config) [][]byte {
	var own *tls.Certificate
	switch {
	case c.GetCertificate != nil:
		own, _ = c.GetCertificate(&tls.ClientHelloInfo{})
	case c.GetClientCertificate != nil:
		own, _ = c.GetClientCertificate(&tls.CertificateRequestInfo{})
	}
	if own == nil {
		return nil
	}
	return own.Certificate
}
