package peer

import (
	"context"
	"io"
	"sync"

	"github.com/dsvault/dsv"
)

// maxIdle is how many idle workers a pool keeps. They are cheaper than new
// goroutines because their stacks have grown already.
const maxIdle = 64

// maxPooled is the largest request buffer that is kept for another request.
const maxPooled = 64 << 10

// job is one request. m.handling counts it already.
type job struct {
	m   *mux
	id  uint64
	buf *[]byte
}

// dispatch hands a job to an idle worker or starts one. It never blocks:
// MaxInFlight bounds the jobs of a connection.
func (p *Pool) dispatch(j job) {
	select {
	case p.work <- j:
	default:
		p.wg.Go(func() { p.worker(j) })
	}
}

func (p *Pool) worker(j job) {
	for {
		p.serve(j)
		if p.idle.Add(1) > maxIdle {
			p.idle.Add(-1)
			return
		}
		select {
		case j = <-p.work:
			p.idle.Add(-1)
		case <-p.ctx.Done():
			return
		}
	}
}

// serveNow answers a fetch on the goroutine that reads the connection, so that no other
// has to be woken first. That goroutine must not wait, so the handler gets a context that
// has ended. After false a worker has to serve the job, also one that failed here.
func (p *Pool) serveNow(j job) bool {
	kind, _, body := splitRequest(*j.buf)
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
	m := j.m
	kind, left, body := splitRequest(*j.buf)
	ctx := m.ctx
	if left > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left)
		defer cancel()
	}
	resp, err := p.handle(ctx, m.remote.id, kind, body)
	p.finish(j, resp, err)
}

// finish answers a job and wipes it.
func (p *Pool) finish(j job, resp []byte, err error) {
	j.m.answer(j.id, resp, err)
	clear(resp)
	j.m.held.Add(-int64(len(*j.buf)))
	p.bufs.put(j.buf)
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

// buffers are request buffers, wiped before they are used again.
type buffers struct{ pool sync.Pool }

// read takes a request of n bytes from r.
func (b *buffers) read(r io.Reader, n int) (*[]byte, error) {
	if n > maxPooled { // n is only announced
		s, err := dsv.ReadSecret(r, n)
		large := s.Reveal()
		return &large, err
	}
	x := b.get(n)
	_, err := io.ReadFull(r, *x)
	if err != nil {
		clear(*x)
	}
	return x, err
}

func (b *buffers) get(n int) *[]byte {
	if x, ok := b.pool.Get().(*[]byte); ok && cap(*x) >= n {
		*x = (*x)[:n]
		return x
	}
	x := make([]byte, n, max(n, 1024))
	return &x
}

func (b *buffers) put(x *[]byte) {
	clear(*x)
	if cap(*x) <= maxPooled {
		b.pool.Put(x)
	}
}
