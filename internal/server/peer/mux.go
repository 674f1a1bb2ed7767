package peer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// Errors of the transport. An error of the remote handler is a *dsv.Error
// instead.
var (
	// ErrNotConnected: there is no connection to that node; nothing was sent.
	ErrNotConnected = errors.New("peer: not connected")
	// ErrConnLost: the connection ended before the answer came. The request
	// may or may not have been handled.
	ErrConnLost = errors.New("peer: connection lost before the answer")
	// ErrTooLarge: the request does not fit MaxFrame; nothing was sent.
	ErrTooLarge = errors.New("peer: request larger than a frame may be")
	// ErrBusy: too many bytes wait to be sent to that node; nothing was sent.
	ErrBusy = errors.New("peer: send queue is full")
)

// Why a connection ended.
var (
	errClosed   = errors.New("peer: closed here")
	errReplaced = errors.New("peer: replaced by a newer connection")
	errHung     = errors.New("peer: no answer to a ping")
	errFlooded  = errors.New("peer: the peer does not read its answers")
)

const (
	pingEvery = time.Second
	hungAfter = 3 * time.Second
	chunkSize = 64 << 10 // progress of larger frames counts as a sign of life
)

var errTooMany = dsv.E(dsv.KindTooMany, dsv.CodeTooMany, "too many requests of this node are being handled")

// mux is one connection after its hellos. run starts its three goroutines: they
// read, write and send pings.
//
// Invariant: a request's entry in pending is removed once: by its answer, by
// its caller or by fail. Only the one that removes it calls done. So done runs at most once,
// and does not start after its caller has removed the entry.
type mux struct {
	link
	pool   *Pool
	remote *remote
	hello  *wire.Hello     // the dialer's
	ctx    context.Context // of the handlers and the loops; fail ends it
	cancel context.CancelFunc

	mu      sync.Mutex
	room    sync.Cond // out was emptied, or the connection ended
	out     []byte    // queued frames
	spare   []byte    // the next out
	writing bool      // the writer is woken, or some goroutine writes
	lastID  uint64
	pending map[uint64]func([]byte, error)
	err     error // why it ended; set once

	wake     chan struct{} // tells the writer to write out
	progress atomic.Int64  // ns since born: when a part of a large frame last moved
	pingID   atomic.Uint64
	pingAt   atomic.Int64 // ns since born
	pongID   atomic.Uint64
	rtt      atomic.Int64 // ns, smoothed; 0 = none yet
	born     time.Time

	slowFetches atomic.Int64 // how many of the last fetches in a row took longer than quickFetch
	unsent      bool         // the reader has queued answers, and nobody may know; only the reader uses it
}

func newMux(p *Pool, r *remote, h *wire.Hello, l link) *mux {
	m := &mux{
		link: l, pool: p, remote: r, hello: h,
		pending: map[uint64]func([]byte, error){},
		wake:    make(chan struct{}, 1),
		born:    time.Now(),
	}
	if l.outbox != nil {
		l.outbox.hold()
	}
	m.room.L = &m.mu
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
	m.room.Broadcast()
	m.mu.Unlock()

	m.cancel()
	_ = m.raw.Close()
	m.remote.cur.CompareAndSwap(m, nil)
	for _, done := range lost {
		done(nil, fmt.Errorf("%w: %v", ErrConnLost, err)) // not wrapped: a node that is refused must not look like a caller who is
	}
}

// request queues a request and registers done for its answer.
func (m *mux) request(kind byte, left time.Duration, body []byte, done func([]byte, error)) (uint64, error) {
	if frameOverhead+requestHead+len(body) > m.pool.cfg.MaxFrame {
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
	m.reserve(requestHead + len(body))
	m.out = appendRequest(m.out, id, kind, left, body)
	m.send(len(m.pending) == 1)
	return id, nil
}

// forget removes a request from pending and returns its done, nil if it was not there.
func (m *mux) forget(id uint64) func([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	done := m.pending[id]
	delete(m.pending, id)
	return done
}

// giveUp puts another done in the place of a request's: see GiveUp.
func (m *mux) giveUp(id uint64, gone func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending[id] == nil {
		gone()
		return
	}
	limit := time.AfterFunc(5*time.Second, func() {
		if m.forget(id) != nil {
			gone()
		}
	})
	m.pending[id] = func(resp []byte, _ error) { limit.Stop(); clear(resp); gone() }
}

func (m *mux) waiting(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pending[id] != nil
}

// answer queues a handler's result. It blocks while the queue is full; until then
// the request counts as in progress. The caller must flush.
func (m *mux) answer(id uint64, resp []byte, err error) {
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
		m.room.Wait()
	}
	m.remote.handling.Add(-1) // before the caller can have the answer and ask again
	m.enqueue(typ, id, resp)
}

// control queues a small frame and never blocks. If the peer does not read and
// too many wait, it ends the connection.
func (m *mux) control(typ frameType, id uint64, payload []byte) {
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

// crowded reports whether so much is queued that an answer might have to wait for room.
func (m *mux) crowded() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.out) > min(chunkSize, m.pool.maxQueued/2)
}

// reserve makes room in out for a frame with that many bytes after its header. The
// buffer that out outgrows is wiped: shards and tokens are in it. m.mu is held.
func (m *mux) reserve(size int) {
	need := len(m.out) + lengthSize + frameOverhead + size
	if need <= cap(m.out) {
		return
	}
	small := m.out
	m.out = append(make([]byte, 0, max(need, 2*cap(small))), small...)
	clear(small)
}

func (m *mux) age() int64 { return int64(time.Since(m.born)) }
