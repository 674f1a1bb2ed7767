package crowd

import (
	"net"
	"sync/atomic"
)

// Metered is a connection below TLS that reads only what it is allowed to. TLS keeps a handshake message of up
// to 256 KiB in memory until all of it has come, also long after the handshake.
type Metered struct {
	net.Conn
	left atomic.Int64
}

// Allow lets n bytes come from now on. Call it whenever the earlier ones have been of use.
func (m *Metered) Allow(n int64) { m.left.Store(n) }

// Read returns net.ErrClosed when the allowed bytes are used up.
func (m *Metered) Read(b []byte) (int, error) {
	left := m.left.Load()
	if left <= 0 {
		return 0, net.ErrClosed
	}
	n, err := m.Conn.Read(b[:min(int64(len(b)), left)])
	m.left.Add(-int64(n))
	return n, err
}
