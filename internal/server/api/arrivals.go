package api

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// arrivals lets each accepted connection have its first request answered before the server stops.
//
// Once its Shutdown has begun, net/http completes a handshake, reads the request, and hangs up. A load balancer
// without probes connects until the port closes, and cannot know whether such a write took effect.
type arrivals struct {
	listener atomic.Pointer[net.Listener] // nil unless Serve runs
	count    atomic.Int64                 // connections whose first request has not ended
	stopped  atomic.Bool
}

func (a *arrivals) stateChanged(tlsConn net.Conn, state http.ConnState) {
	conn := connUnder(tlsConn)
	switch {
	case state == http.StateNew:
		conn.arriving.Store(true)
		a.count.Add(1)
	case state != http.StateActive && conn.arriving.Swap(false):
		a.count.Add(-1)
	}
}

// finish closes the port, and waits for the first requests until ctx ends.
func (a *arrivals) finish(ctx context.Context) {
	a.stopped.Store(true)
	if l := a.listener.Load(); l != nil {
		_ = (*l).Close()
	}
	for ctx.Err() == nil && (a.listener.Load() != nil || a.count.Load() > 0) {
		sleep.For(ctx, 10*time.Millisecond)
	}
}
