package api

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/limit"
)

const (
	// maxUnauthenticated bounds the connections that have had no authenticated request. Each takes 30 KB, or
	// up to 150 KB with what may have arrived of its next request.
	maxUnauthenticated = 2048

	// maxIdle bounds the connections that are between two authenticated requests. They are counted apart, so that new
	// clients do not close the connections of established ones.
	maxIdle = 4096

	// readAllowance is how many bytes a connection may receive before they must amount to the headers of a request, or
	// to the next part of its body. It fits the longest headers plus one TLS record, or the whole body of the largest
	// signed request.
	readAllowance = 48 << 10

	// maxUnsent bounds the response bytes that wait in the kernel for a client that reads nothing.
	maxUnsent = 64 << 10

	// freeBytes is how much a connection may transfer before throttle charges for bytes. It covers a handshake and an
	// admin command.
	freeBytes = 12 << 10

	// unitBytes is how many bytes throttle counts as one unit. That many bytes of very short headers take about as long
	// to process as a small request.
	unitBytes = 256
)

// connLimiter bounds the number and the rate of unauthenticated connections. The zero value is ready to use.
type connLimiter struct {
	unauthenticated limit.Conns
	idle            limit.Conns
	paused          atomic.Int64   // connections in throttle
	proxies         []netip.Prefix // see Proxies.Protocol
}

// wrap wraps a new connection in a clientConn, and counts it as unauthenticated.
func (l *connLimiter) wrap(raw net.Conn) net.Conn {
	if tcp, ok := raw.(*net.TCPConn); ok {
		sys, _ := tcp.SyscallConn() // It fails only for a nil connection.
		_ = sys.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		})
	}
	raw = dial.Direct(raw)
	host, _, _ := net.SplitHostPort(raw.RemoteAddr().String())
	l.unauthenticated.Add(raw, host, maxUnauthenticated)
	return &clientConn{Metered: limit.Meter(raw, readAllowance), host: host, limiter: l, isFromProxy: isAmong(host, l.proxies)}
}

func (l *connLimiter) remove(conn net.Conn) {
	if !l.idle.Remove(conn) {
		l.unauthenticated.Remove(conn)
	}
}

// stateChanged renews a connection's read allowance whenever a request begins or ends, and throttles it after an
// unauthenticated request. net/http calls it on the connection's own goroutine when a request has ended.
func (l *connLimiter) stateChanged(tlsConn net.Conn, state http.ConnState) {
	conn := clientConnOf(tlsConn)
	conn.Allow(readAllowance)
	if state != http.StateIdle {
		return
	}
	if conn.authenticated.Swap(false) {
		conn.Transferred.Store(0)
		return
	}
	l.throttle(conn)
}

// throttle limits all unauthenticated connections together to 1,000 units a second. A request costs one unit, and one
// more for each unitBytes beyond freeBytes. After the request, its connection pauses for units × paused connections
// milliseconds, so the first request on a connection never waits. A connection that would pause too long is closed.
func (l *connLimiter) throttle(conn *clientConn) {
	const maxPause = maxUnauthenticated // milliseconds
	extra := max(0, conn.Transferred.Load()-freeBytes) / unitBytes
	conn.Transferred.Add(-extra * unitBytes)
	paused := min(l.paused.Add(1), maxUnauthenticated)
	defer l.paused.Add(-1)
	pause := (1 + extra) * paused
	if tcp, ok := conn.Conn.(tcpConn); ok && pause > maxPause {
		// The client can read its response during the pause. The close then discards whatever the kernel still buffers.
		_ = tcp.CloseWrite()
		_ = tcp.SetLinger(0)
		defer conn.Close()
	}
	time.Sleep(time.Duration(min(pause, maxPause)) * time.Millisecond)
}

// tcpConn has the methods of a real connection that a simulated one lacks.
type tcpConn interface {
	CloseWrite() error
	SetLinger(seconds int) error
}

// clientConn is a connection below TLS. It counts as unauthenticated until its first authenticated request, and as
// idle whenever it has none after that.
type clientConn struct {
	*limit.Metered
	host           string
	limiter        *connLimiter
	authenticated  atomic.Bool // the current request has had a valid token
	inFirstRequest atomic.Bool // the first request has not ended
	value          atomic.Pointer[any]

	isFromProxy bool
	proxyHeader sync.Once // sets host, and the two fields below
	relayed     net.Addr  // of the proxy's client, or nil
	readAhead   []byte    // what came behind the header

	mu      sync.Mutex
	running int // authenticated requests
	closed  bool
}

// beginAuthenticated marks the start of an authenticated request.
func (c *clientConn) beginAuthenticated() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.authenticated.Store(true)
	c.running++
	if c.running == 1 {
		c.limiter.remove(c.Conn)
	}
}

// endAuthenticated marks the end of an authenticated request.
func (c *clientConn) endAuthenticated() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
	if c.running == 0 && !c.closed {
		c.limiter.idle.Add(c.Conn, c.host, maxIdle)
	}
}

func (c *clientConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.limiter.remove(c.Conn)
	return c.Conn.Close()
}

// clientConnOf returns the clientConn below a TLS connection of Server.Serve.
func clientConnOf(tlsConn net.Conn) *clientConn { return tlsConn.(*tls.Conn).NetConn().(*clientConn) }

type connKey struct{}

func withConn(ctx context.Context, tlsConn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, clientConnOf(tlsConn))
}

// connOf returns the connection of a request, and false if the request did not come through Server.Serve.
func connOf(r *http.Request) (*clientConn, bool) {
	conn, ok := r.Context().Value(connKey{}).(*clientConn)
	return conn, ok
}
