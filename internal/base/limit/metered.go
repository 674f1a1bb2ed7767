package limit

import (
	"net"
	"sync/atomic"
)

// HandshakeBytes is how many bytes the other side may send for a TLS handshake: a chain of four RSA-4096 certificates
// fits. TLS parses certificates before they can be refused, and parsed certificates can take seventy times their size.
const HandshakeBytes = 12 << 10

// Metered is a connection below TLS that reads only as many bytes as it is allowed. Without it, TLS keeps
// an incomplete handshake message of up to 256 KiB in memory, also long after the handshake.
type Metered struct {
	net.Conn
	Transferred atomic.Int64 // bytes read and written; the owner may reset the count

	left atomic.Int64
}

// Meter returns conn with n bytes allowed.
func Meter(conn net.Conn, n int64) *Metered {
	m := &Metered{Conn: conn}
	m.Allow(n)
	return m
}

// Allow replaces the allowance by n bytes. Call it whenever the bytes read so far have proved useful.
func (m *Metered) Allow(n int64) { m.left.Store(n) }

// Read returns net.ErrClosed when the allowance is used up.
func (m *Metered) Read(b []byte) (int, error) {
	left := m.left.Load()
	if left <= 0 {
		return 0, net.ErrClosed
	}
	n, err := m.Conn.Read(b[:min(int64(len(b)), left)])
	m.left.Add(-int64(n))
	m.Transferred.Add(int64(n))
	return n, err
}

// Write counts the bytes, but does not limit them.
func (m *Metered) Write(b []byte) (int, error) {
	m.Transferred.Add(int64(len(b)))
	return m.Conn.Write(b)
}

// Listener passes each connection that it accepts through Wrap, which typically meters it.
type Listener struct {
	net.Listener
	Wrap func(net.Conn) net.Conn
}

// Accept returns the next connection, wrapped.
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.Wrap(conn), nil
}
