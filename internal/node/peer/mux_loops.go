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
		m.checkOwnCertificate()
		if n%recheckPings == 0 {
			if err := m.recheck(); err != nil {
				m.fail(err)
				return
			}
		}
		if m.pongID.Load() == m.pingID.Load() {
			m.pingAt.Store(m.age())
			m.sendControl(framePing, m.pingID.Add(1), nil)
		} else if m.age()-max(m.pingAt.Load(), m.progress.Load()) >= int64(pongTimeout) {
			m.fail(errPingTimeout)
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
	defer m.answerInline()
	var scratch [lengthSize + frameOverhead]byte
	for {
		if !m.frameBuffered() {
			m.answerInline()
		}
		h, err := readHeader(m.r, &scratch, m.pool.cfg.MaxFrame)
		switch {
		case err != nil:
		case h.typ == frameRequest:
			err = m.readRequest(h)
		case h.typ == frameResponse, h.typ == frameError:
			err = m.readResponse(h)
		case h.typ == framePing:
			m.sendControl(framePong, h.id, nil)
		case h.typ == framePong && h.id == redialID:
			m.requestRedial()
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
const maxHeldFrames = 8

func (m *mux) readRequest(h header) error {
	held := m.remote.heldBytes.Add(int64(h.size))
	if m.remote.inFlight.Add(1) > int32(m.pool.cfg.MaxInFlight) || held > maxHeldFrames*int64(m.pool.cfg.MaxFrame) {
		m.remote.inFlight.Add(-1)
		m.remote.heldBytes.Add(-int64(h.size))
		m.sendControl(frameError, h.id, m.pool.encodedTooMany)
		return m.discard(h.size)
	}
	buf, err := m.readPayload(h.size)
	if err != nil {
		m.remote.inFlight.Add(-1)
		m.remote.heldBytes.Add(-int64(h.size))
		return err
	}
	if !m.tryServeInline(h.id, buf) {
		m.startServing(h.id, buf)
	}
	return nil
}

// readResponse passes a response to its caller, in a new buffer. It drops the response if nobody waits for it.
func (m *mux) readResponse(h header) error {
	if !m.isPending(h.id) {
		return m.discard(h.size)
	}
	b, err := m.readPayload(h.size)
	if err != nil {
		return err
	}
	done := m.removePending(h.id)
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
const maxPreallocSize = 256 << 10

// readPayload returns a payload in a new buffer. Above maxPreallocSize the buffer grows as the bytes arrive, since the
// peer may announce a size that it never sends.
func (m *mux) readPayload(size int) ([]byte, error) {
	if size <= maxPreallocSize {
		b := make([]byte, size)
		if _, err := io.ReadFull(payloadReader{m}, b); err != nil {
			clear(b)
			return nil, err
		}
		return b, nil
	}
	s, err := dsv.ReadSecret(payloadReader{m}, size)
	return s.Reveal(), err
}

// payloadReader reads the payload of a frame, and wipes it in the connection's read buffer. A partial read counts as a
// sign of life. A small frame does not, because it arrives in one read.
type payloadReader struct{ m *mux }

func (p payloadReader) Read(b []byte) (n int, err error) {
	r := p.m.r
	if r.Buffered() == 0 && len(b) >= r.Size() {
		n, err = r.Read(b) // not through the buffer
	} else {
		n, err = p.m.consume(len(b), func(part []byte) { copy(b, part) })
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
func (m *mux) consume(most int, visit func([]byte)) (int, error) {
	if _, err := m.r.Peek(min(most, 1)); err != nil {
		return 0, err
	}
	part, _ := m.r.Peek(min(most, m.r.Buffered()))
	visit(part)
	clear(part)
	return m.r.Discard(len(part))
}

// discard reads a payload that nobody wants.
func (m *mux) discard(size int) error {
	for size > 0 {
		n, err := m.consume(size, func([]byte) {})
		if err != nil {
			return err
		}
		if size -= n; size > 0 {
			m.progress.Store(m.age())
		}
	}
	return nil
}

// startServing serves a request on a goroutine of its own.
func (m *mux) startServing(id uint64, req []byte) {
	m.pool.wg.Go(func() {
		m.serve(id, req)
		m.flush(m.remote.inFlight.Load() == 0)
	})
}

func (m *mux) serve(id uint64, req []byte) {
	kind, left, body := splitRequest(req)
	nearlyFull := int(m.remote.inFlight.Load()) > m.pool.cfg.MaxInFlight*7/8 || m.remote.heldBytes.Load() > (maxHeldFrames-1)*int64(m.pool.cfg.MaxFrame)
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
	if m.remote.heldBytes.Add(size) > maxHeldFrames*int64(m.pool.cfg.MaxFrame) && size > chunkSize { // the peer may not read its answers
		clear(resp)
		resp, err = nil, errTooMany
	}
	m.respond(id, resp, err)
	clear(resp)
	m.remote.heldBytes.Add(-size - int64(len(req)))
	clear(req)
}

// handle passes a request to the pool's Handler, which in a node is Peers.Serve.
func (m *mux) handle(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	p, from := m.pool, m.remote.id
	began := m.age()
	resp, err := p.cfg.Handler(ctx, from, kind, body)
	if kind == kindFetch {
		m.noteFetch(time.Duration(m.age() - began))
	}
	if err != nil && ctx.Err() == nil && dsv.KindOf(err) == dsv.KindInternal && m.remote.logLimiter.Allow(err.Error()) {
		p.log.Error("peer: a request failed", "from", from, "kind", kind, "err", err)
	}
	return resp, err
}
