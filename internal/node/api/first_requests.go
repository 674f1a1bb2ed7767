package api

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// firstRequests delays a shutdown until every accepted connection has had the response to its first request.
//
// Once Shutdown has begun, net/http still completes a handshake and reads the request, but then closes the connection.
// A load balancer without health probes keeps connecting until the port closes, and its client cannot know whether such
// a write took effect.
type firstRequests struct {
	listener atomic.Pointer[net.Listener] // nil unless Serve runs
	count    atomic.Int64                 // connections whose first request has not ended
	stopped  atomic.Bool
}

func (a *firstRequests) stateChanged(tlsConn net.Conn, state http.ConnState) {
	conn := clientConnOf(tlsConn)
	switch {
	case state == http.StateNew:
		conn.inFirstRequest.Store(true)
		a.count.Add(1)
	case state != http.StateActive && conn.inFirstRequest.Swap(false):
		a.count.Add(-1)
	}
}

// closeAndWait closes the port, and waits until the first requests have finished or ctx is done.
func (a *firstRequests) closeAndWait(ctx context.Context) {
	a.stopped.Store(true)
	if l := a.listener.Load(); l != nil {
		_ = (*l).Close()
	}
	for ctx.Err() == nil && (a.listener.Load() != nil || a.count.Load() > 0) {
		sleep.For(ctx, 10*time.Millisecond)
	}
}
