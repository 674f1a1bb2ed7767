package peer

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
)

// A link that is slow, but moves, is not taken for a hung peer.
func TestSlowLinkIsNoHungPeer(t *testing.T) {
	bubble(t, false, nil, pair, func(t *testing.T, c *cluster) {
		c.net.DelayBoth("n1", "n2", 800*time.Millisecond)
		start, first := time.Now(), c.conn("n1", "n2")
		echo(t, c.pool("n1"), "n2", strings.Repeat("x", 4<<20))
		if d := time.Since(start); d < 2*pongTimeout {
			t.Errorf("the link is too fast for this test: %v", d)
		}
		if c.conn("n1", "n2") != first {
			t.Error("another connection took the place of the first")
		}
	})
}

func TestTooManyAtOnce(t *testing.T) {
	bubble(t, false, func(cfg *PoolConfig) { cfg.MaxInFlight = 4 }, pair, func(t *testing.T, c *cluster) {
		p := c.pool("n1")
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { _, _ = p.Call(ctx, "n2", kindHang, nil) })
		}
		synctest.Wait()
		start := time.Now()
		if _, err := p.Call(t.Context(), "n2", kindEcho, nil); dsv.KindOf(err) != dsv.KindTooMany {
			t.Errorf("the fifth: %v", err)
		}
		if d := time.Since(start); d != 0 {
			t.Errorf("took %v", d)
		}
		echo(t, c.pool("n2"), "n1", "the other direction")
		cancel()
		wg.Wait()
	})
}

// Prepare requests wait for a disk that hangs. The node must still give shards, and tell how it is.
func TestWritesLeaveSlotsForReads(t *testing.T) {
	hang := func(cfg *PoolConfig) {
		cfg.MaxInFlight, cfg.MaxFrame, cfg.Handler = 32, 100_000, func(ctx context.Context, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
			if kind == kindPrepare || kind == kindAbort {
				kind = kindHang
			}
			return testHandler(ctx, from, kind, req)
		}
	}
	for _, size := range []int{0, 50_000} {
		bubble(t, false, hang, pair, func(t *testing.T, c *cluster) {
			for i := range 40 {
				c.pool("n1").Go("n2", []byte{kindPrepare, kindAbort}[i%2], make([]byte, size), func([]byte, error) {})
				synctest.Wait()
			}
			if _, err := c.pool("n1").Call(t.Context(), "n2", kindEcho, make([]byte, 55_000)); err != nil {
				t.Errorf("a read beside writes of %d bytes: %v", size, err)
			}
		})
	}
}

func TestFullQueue(t *testing.T) {
	bubble(t, false, func(cfg *PoolConfig) { cfg.MaxFrame = 100_000 }, pair, func(t *testing.T, c *cluster) {
		c.net.CutBoth("n1", "n2") // the writer will block
		busy, other := 0, 0
		for range 20 {
			c.pool("n1").Go("n2", kindEcho, make([]byte, 90_000), func(_ []byte, err error) {
				switch {
				case errors.Is(err, ErrBusy):
					busy++
				default:
					other++
				}
			})
			synctest.Wait()
		}
		if busy < 10 {
			t.Errorf("%d of 20 refused", busy)
		}
		// If n2 gives up first, its buffer is freed, the blocked write moves on, and n1 waits for pongTimeout once more.
		time.Sleep(2*pongTimeout + 2*pingInterval)
		synctest.Wait()
		if busy+other != 20 {
			t.Errorf("%d of 20 answered in the end", busy+other)
		}
	})
}

// What is queued while a write goes on leaves in one write.
func TestFramesAreCoalesced(t *testing.T) {
	var writes atomic.Int64 // of the dialer, n1
	tune := func(cfg *PoolConfig) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := dial(ctx, network, addr)
			return countingConn{c, &writes}, err
		}
	}
	bubble(t, true, tune, pair, func(t *testing.T, c *cluster) {
		p := c.pool("n1")
		writes.Store(0)
		const n = 1000 // below MaxInFlight
		answers := make(chan error, n)
		for range n {
			p.Go("n2", kindEcho, []byte("hello"), func(_ []byte, err error) { answers <- err })
		}
		for range n {
			if err := <-answers; err != nil {
				t.Error(err)
			}
		}
		if writes.Load() > n/10 {
			t.Errorf("%d requests in %d writes", n, writes.Load())
		}
	})
}

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}
