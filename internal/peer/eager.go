package peer

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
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
	sc, ok := raw.(syscall.Conn)
	if !ok {
		return raw
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return raw
	}
	// try writes to the socket once. The runtime's own Write would wait until everything is taken.
	return &eagerConn{Conn: raw, try: func(b []byte) (n int, err error) {
		cerr := rc.Write(func(fd uintptr) bool {
			n, err = syscall.Write(int(fd), b)
			return true // do not wait and try again
		})
		if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR) {
			err = nil
		}
		return max(n, 0), errors.Join(err, cerr)
	}}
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
