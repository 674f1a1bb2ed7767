package peer

import (
	"context"

	"github.com/dsvault/dsv"
)

// job is one request. m.handling and m.held count it already.
type job struct {
	m       *mux
	id      uint64
	payload []byte
}

// serveNow answers a fetch on the goroutine that reads the connection, so that no other
// has to be woken first. That goroutine must not wait, so the handler gets a context that
// has ended. After false another goroutine has to serve the job, also one that failed here.
func (p *Pool) serveNow(j job) bool {
	kind, _, body := splitRequest(j.payload)
	if kind != kindFetch || j.m.hasQueued() { // an answer may wait for what is queued
		return false
	}
	resp, err := p.handle(ended, j.m.remote.id, kind, body)
	if err != nil {
		return false
	}
	p.finish(j, resp, nil)
	return true
}

var ended = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

func (p *Pool) serve(j job) {
	kind, left, body := splitRequest(j.payload)
	ctx := j.m.ctx
	if left > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left)
		defer cancel()
	}
	resp, err := p.handle(ctx, j.m.remote.id, kind, body)
	p.finish(j, resp, err)
}

// finish answers a job and wipes it.
func (p *Pool) finish(j job, resp []byte, err error) {
	j.m.answer(j.id, resp, err)
	clear(resp)
	j.m.held.Add(-int64(len(j.payload)))
	clear(j.payload)
}

func (p *Pool) handle(ctx context.Context, from dsv.NodeID, kind byte, body []byte) ([]byte, error) {
	if p.cfg.Handler == nil {
		return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node answers no peers")
	}
	resp, err := p.cfg.Handler(ctx, from, kind, body)
	if err != nil && ctx.Err() == nil && dsv.KindOf(err) == dsv.KindInternal {
		p.log.Error("peer: a request failed", "from", from, "kind", kind, "err", err)
	}
	return resp, err
}
