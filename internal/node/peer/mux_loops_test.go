package peer

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
)

// What went through the buffers of a connection does not stay in them: neither in
// one that the queue outgrew, nor in that of the reader.
func TestBuffersAreWiped(t *testing.T) {
	m := &mux{link: link{r: bufio.NewReader(strings.NewReader("a shard, a token and the next frame"))}}
	m.out = append(m.out, "a shard"...)
	small := m.out
	m.reserve(1000)
	if string(m.out) != "a shard" || !bytes.Equal(small, make([]byte, len(small))) {
		t.Errorf("out is %q, and what it outgrew %q", m.out, small)
	}
	seen, err := m.r.Peek(len("a shard, a token"))
	if err != nil {
		t.Fatal(err)
	}
	shard := make([]byte, len("a shard"))
	if _, err := io.ReadFull(payloadReader{m}, shard); err != nil || string(shard) != "a shard" {
		t.Fatalf("%q %v", shard, err)
	}
	if err := m.discard(len(", a token")); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(seen, make([]byte, len(seen))) {
		t.Errorf("the reader still has %q", seen)
	}
	if rest, _ := io.ReadAll(m.r); string(rest) != " and the next frame" {
		t.Errorf("then comes %q", rest)
	}
}

// A member announces the largest frame and sends a few bytes of it: the buffer
// must not be larger than what came calls for.
func TestAnnouncedFramesTakeNoMemory(t *testing.T) {
	var before, after runtime.MemStats
	m := &mux{link: link{r: bufio.NewReader(nil)}}
	runtime.ReadMemStats(&before)
	for range 100 {
		m.r.Reset(io.MultiReader(bytes.NewReader(make([]byte, 100)), broken{}))
		if _, err := m.readPayload(DefaultMaxFrame); err == nil {
			t.Fatal("a frame that never came whole")
		}
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > 8<<20 {
		t.Errorf("100 frames of which 100 bytes came took %d MiB", took>>20)
	}
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// Requests that wait for what never comes, such as a revision of the settings that is not there,
// hold a bounded part of the other node's memory. Small ones are served on.
func TestWaitingRequestsHoldLittle(t *testing.T) {
	bubble(t, false, func(cfg *PoolConfig) { cfg.MaxFrame = 10_000 }, pair, func(t *testing.T, c *cluster) {
		p := c.pool("n1")
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		var refused atomic.Int32
		for range 10 * maxHeldFrames {
			wg.Go(func() {
				if _, err := p.Call(ctx, "n2", kindHang, make([]byte, 9000)); dsv.KindOf(err) == dsv.KindTooMany {
					refused.Add(1)
				}
			})
			synctest.Wait()
		}
		if n := refused.Load(); n < 8*maxHeldFrames {
			t.Errorf("%d of %d are refused", n, 10*maxHeldFrames)
		}
		echo(t, p, "n2", "small")
		cancel()
		wg.Wait()
	})
}

// A hostile node hangs up and dials again while its requests are still handled. It must not get
// new room with each connection, and must have all of it back when they have ended.
func TestLimitsOutliveAConnection(t *testing.T) {
	for name, size := range map[string]int{"bytes": 9000, "requests": 1} {
		t.Run(name, func(t *testing.T) {
			var running atomic.Int32
			var done chan struct{}
			bubble(t, false, func(cfg *PoolConfig) {
				if done == nil { // in the bubble
					done = make(chan struct{})
				}
				cfg.MaxFrame, cfg.MaxInFlight = 10_000, 2*maxHeldFrames
				cfg.Handler = func(context.Context, dsv.NodeID, byte, []byte) ([]byte, error) {
					running.Add(1)
					<-done
					return nil, nil
				}
			}, pair, func(t *testing.T, c *cluster) {
				c.kill("n1")
				request := appendRequest(nil, 1, kindEcho, 0, make([]byte, size))
				for dial := range uint64(10) {
					s := c.rawClient(1, dial, "n1")
					s.admitted()
					s.send(bytes.Repeat(request, maxHeldFrames/2))
					s.send(request[:len(request)-1])
					synctest.Wait()
					_ = s.Close()
				}
				if n := int(running.Load()); n < maxHeldFrames || n > 2*maxHeldFrames || n*size > maxHeldFrames*10_000 {
					t.Errorf("%d requests of %d bytes are handled at once", n, size)
				}
				close(done)
				synctest.Wait()
				if r := c.pool("n2").remote("n1"); r.inFlight.Load() != 0 || r.heldBytes.Load() != 0 {
					t.Errorf("%d requests and %d bytes still count", r.inFlight.Load(), r.heldBytes.Load())
				}
			})
		})
	}
}
