package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"math"
	"net"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const readBuffer = 64 << 10

// link is one connection, dialed or accepted, and what is known of its other end.
type link struct {
	nc  net.Conn
	raw net.Conn // under nc's TLS: closing it never blocks
	r   *bufio.Reader

	// These are zero without TLS.
	outbox     *outbox // nil also without TCP
	config     *tls.Config
	state      tls.ConnectionState
	localChain [][]byte   // the certificates that this node has presented
	peerName   dsv.NodeID // from the peer's certificate
	binding    []byte     // 32 bytes that both ends know and no other connection has

	proofs []*wire.StoreProof // from the peer's hello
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
		metered := limit.Meter(below, limit.HandshakeBytes)
		l.localChain = currentChain(config) // If it changes during the handshake, the connection is renewed.
		tc := side(metered, config)
		if err := tc.HandshakeContext(ctx); err != nil {
			return l, err
		}
		metered.Allow(math.MaxInt64)
		l.nc, l.state = tc, tc.ConnectionState()
		if l.peerName, err = p.cfg.PeerName(&l.state); err != nil {
			return l, err
		}
		if l.binding, err = l.state.ExportKeyingMaterial("EXPORTER-dsv-hello", nil, 32); err != nil {
			return l, err
		}
	}
	l.r = bufio.NewReaderSize(l.nc, readBuffer)
	return l, nil
}

// recheckPings is how many pings pass between two checks of a connection's certificates. Changed files are noticed
// within 5 s, so a CA that was removed from them, or a certificate that expires, is accepted for at most 15 s more.
const recheckPings = 10

// recheck returns an error if the connection must end: the peer is not trusted any more, the peer's store is not the
// active one, or the connection has had its time to drain.
func (m *mux) recheck() error {
	if m.config != nil && m.config.VerifyConnection != nil {
		if err := m.config.VerifyConnection(m.state); err != nil {
			return err
		}
	}
	if m.drained() {
		return errRenewed
	}
	return m.pool.checkActiveStore(m.remote.id, &m.link)
}

// Stores proves to other nodes which store this node has, and checks their proofs. So an attacker who has only a node's
// folder, with its certificate and keys, cannot connect to any node. *replica.StoreIdentity implements it.
type Stores interface {
	// Hello returns the store's part of a hello. The store's keys sign binding, which is unique to one connection.
	Hello(binding []byte) *wire.Hello
	// Admit returns an error unless the node proves that it has its active store.
	Admit(node dsv.NodeID, binding []byte, proofs []*wire.StoreProof) error
}

// admitTimeout is how long a peer may wait to be admitted, since its JOIN, or this node's, may not be applied yet.
const admitTimeout = time.Second

// checkActiveStore returns an error unless the other end of l has proved that it has the node's active store.
func (p *Pool) checkActiveStore(node dsv.NodeID, l *link) error {
	stores, err := p.cfg.Stores()
	if err != nil {
		return err
	}
	return stores.Admit(node, l.binding, l.proofs)
}

// awaitAdmission retries checkActiveStore for up to admitTimeout. It does not retry an invalid proof.
func (p *Pool) awaitAdmission(ctx context.Context, r *remote, l *link, h *wire.Hello) error {
	l.proofs = h.GetStores()
	for end := time.Now().Add(admitTimeout); ; {
		err := p.checkActiveStore(r.id, l)
		if err == nil {
			r.helloRevision.Store(h.Settings)
		}
		if err == nil || dsv.KindOf(err) == dsv.KindInvalid || ctx.Err() != nil || !time.Now().Before(end) {
			return err
		}
		sleep.For(p.ctx, 10*time.Millisecond)
	}
}
