package peer

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
)

// Call sends a request and waits for the answer, which the caller may keep. The
// handler gets ctx's deadline. Errors: after ErrNotConnected, ErrTooLarge and
// ErrBusy nothing was sent; after ctx's error and ErrConnLost the request may or
// may not have been handled; any other is the handler's *dsv.Error, KindTooMany
// if it did not run. A pool has no connection to its own node.
func (p *Pool) Call(ctx context.Context, to dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m, err := p.mux(to)
	if err != nil {
		return nil, err
	}
	var left time.Duration
	if t, ok := ctx.Deadline(); ok {
		if left = time.Until(t); left <= 0 {
			return nil, context.DeadlineExceeded
		}
	}
	type result struct {
		resp []byte
		err  error
	}
	answer := make(chan result, 1)
	id, err := m.request(kind, left, req, func(resp []byte, err error) { answer <- result{resp, err} })
	if err != nil {
		return nil, err
	}
	select {
	case r := <-answer:
		return r.resp, r.err
	case <-ctx.Done():
		m.forget(id)
		return nil, ctx.Err()
	}
}

// Go sends a request without a deadline and returns; done gets the result, once.
// done runs on a goroutine of the connection, or before Go returns if nothing
// could be sent. It must not block, and the caller must hold no lock that done
// takes. After cancel, done does not start any more.
func (p *Pool) Go(to dsv.NodeID, kind byte, req []byte, done func(resp []byte, err error)) (cancel func()) {
	m, err := p.mux(to)
	var id uint64
	if err == nil {
		id, err = m.request(kind, 0, req, done)
	}
	if err != nil {
		done(nil, err)
		return func() {}
	}
	return func() { m.forget(id) }
}

func (p *Pool) mux(to dsv.NodeID) (*mux, error) {
	if r := p.remote(to); r != nil {
		if m := r.cur.Load(); m != nil {
			return m, nil
		}
	}
	return nil, ErrNotConnected
}
