package peer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Errors of the transport. An error of the remote handler is a *dsv.Error
// instead.
var (
	// ErrNotConnected means that there is no connection to that node. Nothing was sent.
	ErrNotConnected = errors.New("peer: not connected")
	// ErrConnLost means that the connection ended before the response came. The request may or may not have been
	// handled.
	ErrConnLost = errors.New("peer: connection lost before the answer")
	// ErrTooLarge means that the request does not fit MaxFrame. Nothing was sent.
	ErrTooLarge = errors.New("peer: request larger than a frame may be")
	// ErrBusy means that too many bytes are queued for that node. Nothing was sent.
	ErrBusy = errors.New("peer: send queue is full")
)

// These are the reasons for which a connection ends.
var (
	errClosed      = errors.New("peer: closed here")
	errReplaced    = errors.New("peer: replaced by a newer connection")
	errPingTimeout = errors.New("peer: no answer to a ping")
	errFlooded     = errors.New("peer: the peer does not read its answers")
)

const (
	pingInterval = time.Second
	pongTimeout  = 3 * time.Second
	chunkSize    = 64 << 10 // progress of larger frames counts as a sign of life
)

var errTooMany = dsv.E(dsv.KindTooMany, dsv.CodeTooMany, "too many requests of this node are being handled")

// mux multiplexes requests in both directions over one established connection. run drives its three loops, which read,
// write and send pings.
//
// Invariant: a request's entry in pending is removed once: by its response, by its caller or by fail. Only the one that
// removes it calls done. So done runs at most once, and does not start after its caller has removed the entry.
type mux struct {
	link
	pool   *Pool
	remote *remote
	hello  *wire.Hello     // the dialer's
	ctx    context.Context // of the handlers and the loops; fail ends it
	cancel context.CancelFunc

	mu           sync.Mutex
	queueDrained sync.Cond // signaled when out was emptied, or the connection ended
	out          []byte    // queued frames
	spare        []byte    // the buffer that becomes the next out
	writing      bool      // the writer is woken, or some goroutine writes
	lastID       uint64
	pending      map[uint64]func([]byte, error)
	err          error // why it ended; set once

	wake      chan struct{} // wakes the writer
	progress  atomic.Int64  // ns since createdAt: when a part of a large frame last moved
	pingID    atomic.Uint64
	pingAt    atomic.Int64 // ns since createdAt
	pongID    atomic.Uint64
	rtt       atomic.Int64 // ns, smoothed; 0 = none yet
	createdAt time.Time

	redial     chan struct{} // tells dialLoop that a side has a new certificate
	drainUntil atomic.Int64  // ns since createdAt; 0 until a side has a new certificate
	replaced   atomic.Bool   // a connection with the new certificate has taken over

	slowFetches atomic.Int64 // how many of the last fetches in a row exceeded slowFetchThreshold
	inline      inlineFetches
}

func newMux(p *Pool, r *remote, h *wire.Hello, l link) *mux {
	m := &mux{
		link: l, pool: p, remote: r, hello: h,
		pending:   map[uint64]func([]byte, error){},
		wake:      make(chan struct{}, 1),
		redial:    make(chan struct{}, 1),
		createdAt: time.Now(),
	}
	if l.outbox != nil {
		l.outbox.startBuffering()
	}
	m.queueDrained.L = &m.mu
	m.inline.ctx = audit.WithBatch(sleep.Canceled, &m.inline.records)
	m.ctx, m.cancel = context.WithCancel(p.ctx)
	return m
}

// run serves the connection until it fails and returns why.
func (m *mux) run() error {
	var wg sync.WaitGroup
	wg.Go(m.writeLoop)
	wg.Go(m.keepalive)
	m.fail(m.readLoop())
	wg.Wait()
	return m.err
}

// fail ends the connection: calls are refused from now on, pending ones get an
// error, and the handlers' context ends. Only the first call does anything.
func (m *mux) fail(err error) {
	m.mu.Lock()
	if m.err != nil {
		m.mu.Unlock()
		return
	}
	m.err = err
	lost := m.pending
	m.pending = nil
	clear(m.out)
	m.out = nil
	m.queueDrained.Broadcast()
	m.mu.Unlock()

	m.cancel()
	_ = m.raw.Close()
	m.remote.cur.CompareAndSwap(m, nil)
	for _, done := range lost {
		// err is not wrapped: if the peer has denied this node, that must not look as if it had denied the caller.
		done(nil, fmt.Errorf("%w: %v", ErrConnLost, err))
	}
}

// request queues a request and registers done for its response.
func (m *mux) request(kind byte, left time.Duration, body []byte, done func([]byte, error)) (uint64, error) {
	if frameOverhead+requestHeaderSize+len(body) > m.pool.cfg.MaxFrame {
		return 0, ErrTooLarge
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return 0, ErrNotConnected
	}
	if len(m.out) > m.pool.maxQueued {
		return 0, ErrBusy
	}
	m.lastID++
	id := m.lastID
	m.pending[id] = done
	m.reserve(requestHeaderSize + len(body))
	m.out = appendRequest(m.out, id, kind, left, body)
	m.send(len(m.pending) == 1)
	return id, nil
}

// removePending removes a request from pending and returns its callback, or nil if it was not there.
func (m *mux) removePending(id uint64) func([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	done := m.pending[id]
	delete(m.pending, id)
	return done
}

// abandon replaces the callback of a request with one that discards the response. See AbandonFunc.
func (m *mux) abandon(id uint64, released func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending[id] == nil {
		released()
		return
	}
	limit := time.AfterFunc(5*time.Second, func() {
		if m.removePending(id) != nil {
			released()
		}
	})
	m.pending[id] = func(resp []byte, _ error) { limit.Stop(); clear(resp); released() }
}

func (m *mux) isPending(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pending[id] != nil
}

// respond queues a handler's result. It blocks while the queue is full, and the request counts as in flight until it is
// queued. The caller must flush.
func (m *mux) respond(id uint64, resp []byte, err error) {
	typ := frameResponse
	if err == nil && frameOverhead+len(resp) > m.pool.cfg.MaxFrame {
		err = dsv.E(dsv.KindInternal, dsv.CodeInternal, "the answer is larger than a frame may be")
	}
	if err != nil {
		typ, resp = frameError, encodeError(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.out) > m.pool.maxQueued && m.err == nil {
		m.send(false)
		m.queueDrained.Wait()
	}
	m.remote.inFlight.Add(-1) // before the peer can have the response and send its next request
	m.enqueue(typ, id, resp)
}

// sendControl queues a small frame and never blocks. If the peer does not read and too much is queued, it closes the
// connection.
func (m *mux) sendControl(typ frameType, id uint64, payload []byte) {
	m.mu.Lock()
	if len(m.out) > 2*m.pool.maxQueued {
		m.mu.Unlock()
		m.fail(errFlooded)
		return
	}
	m.enqueue(typ, id, payload)
	m.send(typ != frameError)
	m.mu.Unlock()
}

// enqueue appends a frame. m.mu is held.
func (m *mux) enqueue(typ frameType, id uint64, payload []byte) {
	if m.err != nil {
		return
	}
	m.reserve(len(payload))
	m.out = append(appendHeader(m.out, typ, id, len(payload)), payload...)
}

// congested reports whether a response might have to wait for room, once some more bytes are queued.
func (m *mux) congested(more int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.out)+more > min(chunkSize, m.pool.maxQueued/2)
}

// reserve grows out for a frame with size bytes after its header. It wipes the old buffer, which contains shards and
// tokens. m.mu is held.
func (m *mux) reserve(size int) {
	need := len(m.out) + lengthSize + frameOverhead + size
	if need <= cap(m.out) {
		return
	}
	small := m.out
	m.out = append(make([]byte, 0, max(need, 2*cap(small))), small...)
	clear(small)
}

func (m *mux) age() int64 { return int64(time.Since(m.createdAt)) }
