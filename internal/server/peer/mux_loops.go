package peer

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// keepalive sends a ping each second. It closes the connection when the peer has not answered a ping for pongTimeout,
// or when recheck fails.
func (m *mux) keepalive() {
	for n := 1 + rand.N(recheckPings); ; n++ { // the random start staggers the connections' rechecks
		if n%recheckPings == 0 {
			if err := m.recheck(); err != nil {
				m.fail(err)
				return
			}
		}
		if m.pongID.Load() == m.pingID.Load() {
			m.pingAt.Store(m.age())
			m.control(framePing, m.pingID.Add(1), nil)
		} else if m.age()-max(m.pingAt.Load(), m.progress.Load()) >= int64(pongTimeout) {
			m.fail(errHung)
		}
		if !sleep.UntilTick(m.ctx, pingInterval) {
			return
		}
	}
}

// pong measures the round trip.
func (m *mux) pong(id uint64) {
	if id != m.pingID.Load() || id == m.pongID.Load() {
		return // not the answer to the last ping
	}
	d := max(m.age()-m.pingAt.Load(), 1)
	if old := m.rtt.Load(); old != 0 {
		d = (3*old + d) / 4
	}
	m.rtt.Store(d)
	m.pongID.Store(id)
}

// readLoop reads frames until the connection fails or the peer breaks the protocol.
func (m *mux) readLoop() error {
	var scratch [lengthSize + frameOverhead]byte
	for {
		if m.unsent && !m.frameBuffered() {
			m.unsent = false
			m.flush(true)
		}
		h, err := readHeader(m.r, &scratch, m.pool.cfg.MaxFrame)
		switch {
		case err != nil:
		case h.typ == frameRequest:
			err = m.readRequest(h)
		case h.typ == frameResponse, h.typ == frameError:
			err = m.readAnswer(h)
		case h.typ == framePing:
			m.control(framePong, h.id, nil)
		case h.typ == framePong:
			m.pong(h.id)
		default:
			err = fmt.Errorf("%w: a second hello", errFrame)
		}
		if err != nil {
			return err
		}
	}
}

// frameBuffered reports whether the next frame can be read without waiting.
func (m *mux) frameBuffered() bool {
	if m.r.Buffered() < lengthSize {
		return false
	}
	length, _ := m.r.Peek(lengthSize)
	return int64(m.r.Buffered()) >= lengthSize+int64(binary.BigEndian.Uint32(length))
}

// maxHeldFrames bounds the memory for one peer's requests in flight and their responses, in multiples of MaxFrame. The
// bound is needed because a request may wait for something that never happens.
const framesHeld = 8

func (m *mux) readRequest(h header) error {
	held := m.remote.held.Add(int64(h.size))
	if m.remote.handling.Add(1) > int32(m.pool.cfg.MaxInFlight) || held > framesHeld*int64(m.pool.cfg.MaxFrame) {
		m.remote.handling.Add(-1)
		m.remote.held.Add(-int64(h.size))
		m.control(frameError, h.id, m.pool.tooMany)
		return m.discard(h.size)
	}
	buf, err := m.readPayload(h.size)
	if err != nil {
		m.remote.handling.Add(-1)
		m.remote.held.Add(-int64(h.size))
		return err
	}
	if !m.serveNow(h.id, buf) {
		m.pool.wg.Go(func() {
			m.serve(h.id, buf)
			m.flush(m.remote.handling.Load() == 0)
		})
	}
	return nil
}

// readResponse passes a response to its caller, in a new buffer. It drops the response if nobody waits for it.
func (m *mux) readAnswer(h header) error {
	if !m.waiting(h.id) {
		return m.discard(h.size)
	}
	b, err := m.readPayload(h.size)
	if err != nil {
		return err
	}
	done := m.forget(h.id)
	switch {
	case done == nil: // removed meanwhile
		clear(b)
	case h.typ == frameError:
		done(nil, decodeError(b))
	default:
		done(b, nil)
	}
	return nil
}

// maxPreallocSize is the largest payload for which memory is allocated before it arrives.
const trustedSize = 256 << 10

// readPayload returns a payload in a new buffer. Above maxPreallocSize the buffer grows as the bytes arrive, since the
// peer may announce a size that it never sends.
func (m *mux) readPayload(size int) ([]byte, error) {
	if size <= trustedSize {
		b := make([]byte, size)
		if _, err := io.ReadFull(payload{m}, b); err != nil {
			clear(b)
			return nil, err
		}
		return b, nil
	}
	s, err := dsv.ReadSecret(payload{m}, size)
	return s.Reveal(), err
}

// payloadReader reads the payload of a frame, and wipes it in the connection's read buffer. A partial read counts as a
// sign of life. A small frame does not, because it arrives in one read.
type payload struct{ m *mux }

func (p payload) Read(b []byte) (n int, err error) {
	r := p.m.r
	if r.Buffered() == 0 && len(b) >= r.Size() {
		n, err = r.Read(b) // not through the buffer
	} else {
		n, err = p.m.arrived(len(b), func(part []byte) { copy(b, part) })
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if n < len(b) {
		p.m.progress.Store(p.m.age())
	}
	return n, err
}

// consume waits for at least one byte, and passes up to most buffered bytes to visit. Then it wipes and discards them.
func (m *mux) arrived(most int, show func([]byte)) (int, error) {
	if _, err := m.r.Peek(min(most, 1)); err != nil {
		return 0, err
	}
	part, _ := m.r.Peek(min(most, m.r.Buffered()))
	show(part)
	clear(part)
	return m.r.Discard(len(part))
}

// discard reads a payload that nobody wants.
func (m *mux) discard(size int) error {
	for size > 0 {
		n, err := m.arrived(size, func([]byte) {})
		if err != nil {
			return err
		}
		if size -= n; size > 0 {
			m.progress.Store(m.age())
		}
	}
	return nil
}

// A store counts as slow after slowFetchStreak fetches in a row that each took longer than slowFetchThreshold, as they
// do when they wait for a disk or a database. A single slow fetch may only have been descheduled.
const (
	quickFetch = 200 * time.Microsecond
	slowInRow  = 3
)

// tryServeInline serves a fetch on the goroutine that reads the connection, which saves waking another one. That
// goroutine must not block, so the handler gets a canceled context. If it returns false, also because the handler has
// failed, the caller must serve the request on another goroutine.
func (m *mux) serveNow(id uint64, req []byte) bool {
	kind, _, body := splitRequest(req)
	delaysOthers := m.r.Buffered() > 0 && m.slowFetches.Load() >= slowInRow
	if kind != kindFetch || delaysOthers || m.crowded() {
		return false
	}
	resp, err := m.handle(sleep.Canceled, kind, body)
	if err != nil {
		return false
	}
	m.finish(id, req, resp, nil)
	m.unsent = true // Fetches that came together are answered together.
	return true
}

func (m *mux) serve(id uint64, req []byte) {
	kind, left, body := splitRequest(req)
	nearlyFull := int(m.remote.handling.Load()) > m.pool.cfg.MaxInFlight*7/8 || m.remote.held.Load() > (framesHeld-1)*int64(m.pool.cfg.MaxFrame)
	// Writes may wait for a stalled disk, so they are refused early to leave room for reads.
	if nearlyFull && (kind == kindPrepare || kind == kindPrepareGroup || kind == kindAbort) {
		m.finish(id, req, nil, errTooMany)
		return
	}
	ctx := m.ctx
	if left > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left)
		defer cancel()
	}
	resp, err := m.handle(ctx, kind, body)
	m.finish(id, req, resp, err)
}

// finish sends the response to a request, releases the request's part of inFlight and heldBytes, and wipes both
// buffers.
func (m *mux) finish(id uint64, req, resp []byte, err error) {
	size := int64(len(resp))
	if m.remote.held.Add(size) > framesHeld*int64(m.pool.cfg.MaxFrame) && size > chunkSize { // the peer may not read its answers
		clear(resp)
		resp, err = nil, errTooMany
	}
	m.answer(id, resp, err)
	clear(resp)
	m.remote.held.Add(-size - int64(len(req)))
	clear(req)
}

func (m *mux) handle(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	p, from := m.pool, m.remote.id
	began := m.age()
	resp, err := p.cfg.Handler(ctx, from, kind, body)
	if kind == kindFetch {
		m.noteFetch(time.Duration(m.age() - began))
	}
	if err != nil && ctx.Err() == nil && dsv.KindOf(err) == dsv.KindInternal && m.remote.lines.Allow(err.Error()) {
		p.log.Error("peer: a request failed", "from", from, "kind", kind, "err", err)
	}
	return resp, err
}

func (m *mux) noteFetch(took time.Duration) {
	if took > quickFetch {
		m.slowFetches.Add(1)
	} else {
		m.slowFetches.Store(0)
	}
}
