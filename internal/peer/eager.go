package peer

import (
	"net"
	"sync"
	"sync/atomic"
)

// eagerConn is the connection under TLS. In eager mode Write never blocks: it
// keeps what the kernel does not take at once, and the next ordinary write sends
// that first. So a goroutine can send its own frame without waking the writer,
// and a peer that does not read cannot stop it.
type eagerConn struct {
	net.Conn
	try func([]byte) (int, error) // writes what the kernel takes now, which may be nothing

	mu    sync.Mutex
	eager atomic.Bool
	rest  []byte // kept, to be sent before everything later
}

// maxEager is the largest batch that is sent in eager mode, in bytes.
const maxEager = 8 << 10

// eagerly makes an eagerConn of a socket and returns any other connection as it is.
func eagerly(raw net.Conn) net.Conn {
	if try := tryWriter(raw); try != nil {
		return &eagerConn{Conn: raw, try: try}
	}
	return raw
}

func (c *eagerConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.eager.Load() {
		if err := c.flush(); err != nil {
			return 0, err
		}
		return c.Conn.Write(b)
	}
	n := 0
	if len(c.rest) == 0 {
		var err error
		if n, err = c.try(b); err != nil {
			return n, err
		}
	}
	c.rest = append(c.rest, b[n:]...)
	return len(b), nil
}

// flush writes the rest and may block. c.mu is held.
func (c *eagerConn) flush() error {
	if len(c.rest) == 0 {
		return nil
	}
	_, err := c.Conn.Write(c.rest)
	c.rest = nil
	return err
}

// pending reports whether a rest is kept.
func (c *eagerConn) pending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.rest) > 0
}

// finish writes the rest and may block.
func (c *eagerConn) finish() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flush()
}
