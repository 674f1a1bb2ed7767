// Package crowd bounds how many connections strangers hold open at a server, and what they send, so that a
// flood shuts out nobody but its sender.
package limit

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// Conns is a set of open connections. The zero value has none. It is safe for
// concurrent use.
type Conns struct {
	mu    sync.Mutex
	list  []net.Conn // the oldest first
	from  []string   // whose they are
	count Quota      // how many each one has
}

// Enter adds a connection. If they are more than most, it closes the oldest one
// of whoever has the most.
func (c *Conns) Enter(conn net.Conn, from string, most int) {
	if ip, err := netip.ParseAddr(from); err == nil && ip.Unmap().Is6() { // one machine often has a whole /64
		from = netip.PrefixFrom(ip, 64).Masked().String()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list, c.from = append(c.list, conn), append(c.from, from)
	c.count.add(from, 1)
	if len(c.list) <= most {
		return
	}
	top := slices.Max(slices.Collect(maps.Values(c.count.of)))
	loudest := slices.IndexFunc(c.from, func(f string) bool { return c.count.of[f] == top })
	if tcp, ok := c.list[loudest].(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // else the kernel keeps what he has not read
	}
	_ = c.remove(loudest).Close()
}

// Admit is Enter for a stranger, who is known only by the host that he comes from.
func (c *Conns) Admit(conn net.Conn, most int) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	c.Enter(conn, host, most)
}

// Leave reports whether the connection was there.
func (c *Conns) Leave(conn net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.list, conn)
	if i >= 0 {
		c.remove(i)
	}
	return i >= 0
}

func (c *Conns) remove(i int) net.Conn {
	conn := c.list[i]
	c.count.add(c.from[i], -1)
	c.list, c.from = slices.Delete(c.list, i, i+1), slices.Delete(c.from, i, i+1)
	return conn
}

// Metered is a connection below TLS that reads only what it is allowed to. TLS keeps a handshake message of up
// to 256 KiB in memory until all of it has come, also long after the handshake.
type Metered struct {
	net.Conn
	left  atomic.Int64
	Moved atomic.Int64 // bytes, read and written
}

// Handshake is how many bytes the other side may send for a handshake of TLS: a chain of four RSA-4096 certificates fits.
// TLS parses certificates before anybody can refuse them, and they can take seventy times their size then.
const Handshake = 12 << 10

// Meter returns conn with n bytes allowed.
func Meter(conn net.Conn, n int64) *Metered {
	m := &Metered{Conn: conn}
	m.Allow(n)
	return m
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
	m.Moved.Add(int64(n))
	return n, err
}

func (m *Metered) Write(b []byte) (int, error) {
	m.Moved.Add(int64(len(b)))
	return m.Conn.Write(b)
}

// Listener passes each connection that it accepts through Wrap.
type Listener struct {
	net.Listener
	Wrap func(net.Conn) net.Conn
}

func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.Wrap(conn), nil
}
