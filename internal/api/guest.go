package api

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/limit"
	"golang.org/x/sys/unix"
)

// maxGuests bounds the connections on which no request of a known caller is under way. Each
// takes 30 KB, or up to 150 KB with what may have come of its next request.
const maxGuests = 2048

// maxUnused is how many bytes may come before they give the head of a request, or the next piece of its body: the
// longest head and a record of TLS, or the whole body of the largest signed request.
const maxUnused = 48 << 10

// freeBytes cover a handshake and an administrator's command. unitBytes of the shortest headers take about as long as a small request.
const freeBytes, unitBytes = 12 << 10, 256

// maxUnsent is how many bytes of answers wait in the kernel for a caller who reads nothing. Else it would be megabytes.
const maxUnsent = 64 << 10

// guest is a connection. It counts among the unauthenticated connections (the crowd), except while a
// request of an authenticated caller runs on it.
type guest struct {
	*limit.Metered
	crowd *limit.Conns

	mu     sync.Mutex
	known  int // requests of known callers
	closed bool

	served atomic.Bool // its last request was that of a known caller
}

// admit makes a guest of a new connection.
func (s *Server) admit(conn net.Conn) net.Conn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		raw, _ := tcp.SyscallConn() // it fails for a nil connection only
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
	}
	s.guests.Admit(conn, maxGuests)
	return &guest{Metered: limit.Meter(conn, maxUnused), crowd: &s.guests}
}

// enter notes that a request of a known caller has begun, and leave that it has ended.
func (g *guest) enter() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.served.Store(true)
	if g.known++; g.known == 1 {
		g.crowd.Leave(g.Conn)
	}
}

func (g *guest) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known--; g.known == 0 && !g.closed {
		g.crowd.Admit(g.Conn, maxGuests)
	}
}

func (g *guest) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.crowd.Leave(g.Conn)
	return g.Conn.Close()
}

type guestKey struct{}

// guestUnder returns the guest that a connection of Serve runs on. Each is TLS over one that admit has returned.
func guestUnder(conn net.Conn) *guest { return conn.(*tls.Conn).NetConn().(*guest) }

// goOn allows a connection more bytes whenever a request begins or ends. A stranger's request costs one unit, and one more for
// each unitBytes beyond freeBytes. Then his connection rests, a millisecond for each unit and each connection that rests. So all
// strangers share a thousand units a second, and no first request waits. A connection that would rest too long is closed.
func (s *Server) goOn(conn net.Conn, state http.ConnState) {
	g := guestUnder(conn)
	if g.Allow(maxUnused); state != http.StateIdle {
		return
	} else if g.served.Swap(false) {
		g.Moved.Store(0)
		return
	}
	units := 1 + max(0, g.Moved.Load()-freeBytes)/unitBytes
	g.Moved.Add((1 - units) * unitBytes)
	defer s.resting.Add(-1)
	rest := units * min(s.resting.Add(1), maxGuests)
	if tcp, ok := g.Conn.(*net.TCPConn); ok && rest > maxGuests {
		_, _ = tcp.CloseWrite(), tcp.SetLinger(0) // he can read his answer meanwhile; then the kernel keeps nothing
		defer g.Close()
	}
	time.Sleep(time.Duration(min(rest, maxGuests)) * time.Millisecond)
}

// guestOf is nil on a server of somebody else.
func guestOf(r *http.Request) *guest {
	g, _ := r.Context().Value(guestKey{}).(*guest)
	return g
}
