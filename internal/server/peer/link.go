package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/wire"
)

const readBuffer = 64 << 10

// link is one connection, dialed or accepted, and what is known of its other end.
type link struct {
	nc  net.Conn
	raw net.Conn // under nc's TLS: closing it never blocks
	r   *bufio.Reader

	// These are zero without TLS.
	outbox  *outbox // nil also without TCP
	config  *tls.Config
	state   tls.ConnectionState
	own     *tls.Certificate // what this node has shown
	name    dsv.NodeID       // in the other's certificate
	binding []byte           // 32 bytes that both ends know and no other connection has

	proofs []*wire.StoreProof // of the other's hello
}

// handshake makes a link of raw. side is tls.Client or tls.Server; with a nil config there is no TLS.
func (p *Pool) handshake(ctx context.Context, raw net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) (l link, err error) {
	l = link{nc: raw, raw: raw, config: config}
	if config != nil {
		below := dial.Direct(raw)
		if socket, ok := below.(dial.TryWriter); ok {
			l.outbox = &outbox{Conn: below, socket: socket}
			below = l.outbox
		}
		metered := limit.Meter(below, limit.Handshake)
		tc := side(metered, config)
		if err := tc.HandshakeContext(ctx); err != nil {
			return l, err
		}
		metered.Allow(math.MaxInt64)
		l.nc, l.state, l.own = tc, tc.ConnectionState(), shown(config)
		if l.name, err = p.cfg.PeerName(&l.state); err != nil {
			return l, err
		}
		if l.binding, err = l.state.ExportKeyingMaterial("EXPORTER-dsv-hello", nil, 32); err != nil {
			return l, err
		}
	}
	l.r = bufio.NewReaderSize(l.nc, readBuffer)
	return l, nil
}

// recheckPings is how many pings pass between two looks at the certificates of a
// connection. With the 5 s in which changed files are noticed, an authority that was
// taken out of them, or a certificate that ends, counts for 15 s more at most.
const recheckPings = 10

var errRenewed = errors.New("peer: this node has a new certificate")

// recheck tells why a connection would not be made again today: the own certificate was
// replaced, the peer is not trusted any more, or its store is not in force.
func (m *mux) recheck() error {
	if m.config != nil && shown(m.config) != m.own {
		return errRenewed
	}
	if m.config != nil && m.config.VerifyConnection != nil {
		if err := m.config.VerifyConnection(m.state); err != nil {
			return err
		}
	}
	return m.pool.inForce(m.remote.id, &m.link)
}

// shown is the certificate that c shows now, nil if that never changes.
func shown(c *tls.Config) (own *tls.Certificate) {
	switch {
	case c.GetCertificate != nil:
		own, _ = c.GetCertificate(&tls.ClientHelloInfo{})
	case c.GetClientCertificate != nil:
		own, _ = c.GetClientCertificate(&tls.CertificateRequestInfo{})
	}
	return own
}

// Stores proves to other nodes which store this node has, and checks their proofs. So a thief who has
// only a node's configuration folder, with its certificate and keys, can connect to nobody.
// *replica.StoreIdentity implements it.
type Stores interface {
	// Hello returns what the store says in a hello. Its keys sign binding, which belongs to one connection.
	Hello(binding []byte) *wire.Hello
	// Admit returns an error unless the node proves that it has the store in force.
	Admit(node dsv.NodeID, binding []byte, proofs []*wire.StoreProof) error
}

// admitFor is how long a peer may wait to be admitted: its JOIN, or this node's, may be on its way.
const admitFor = time.Second

// inForce returns an error unless the other end of l has proved that it has the node's store in force.
func (p *Pool) inForce(node dsv.NodeID, l *link) error {
	stores, err := p.cfg.Stores()
	if err != nil {
		return err
	}
	return stores.Admit(node, l.binding, l.proofs)
}

// letIn is inForce that tries for admitFor. A false proof is checked only once.
func (p *Pool) letIn(ctx context.Context, r *remote, l *link, h *wire.Hello) error {
	l.proofs = h.GetStores()
	for end := time.Now().Add(admitFor); ; {
		err := p.inForce(r.id, l)
		if err == nil {
			r.told.Store(h.Settings)
		}
		if err == nil || dsv.KindOf(err) == dsv.KindInvalid || ctx.Err() != nil || !time.Now().Before(end) {
			return err
		}
		sleep.For(p.ctx, 10*time.Millisecond)
	}
}
