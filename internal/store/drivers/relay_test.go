package drivers_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// relay stands between a driver and its server.
type relay struct {
	isCut atomic.Bool
	era   atomic.Int32 // Connections of an earlier era carry nothing.
	wg    sync.WaitGroup
}

func (r *relay) cut() { r.isCut.Store(true) }

func (r *relay) heal(loseConnections bool) {
	if loseConnections {
		r.era.Add(1)
	}
	r.isCut.Store(false)
}

// before returns an address of the relay for each of the server's.
func (r *relay) before(t *testing.T, servers []string) (fronts []string) {
	t.Cleanup(r.wg.Wait)
	for _, server := range servers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		r.wg.Go(func() { r.serve(t.Context(), listener, server) })
		fronts = append(fronts, listener.Addr().String())
	}
	return fronts
}

func (r *relay) serve(ctx context.Context, listener net.Listener, address string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", address)
		if err != nil {
			_ = client.Close()
			continue
		}
		r.wg.Go(func() { r.carry(ctx, client, server) })
		r.wg.Go(func() { r.carry(ctx, server, client) })
	}
}

func (r *relay) carry(ctx context.Context, from, to net.Conn) {
	defer to.Close()
	defer context.AfterFunc(ctx, func() { _ = from.Close() })()
	era := r.era.Load()
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buffer)
		for r.isCut.Load() || r.era.Load() != era {
			if !sleep.For(ctx, 20*time.Millisecond) {
				return
			}
		}
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}
