package e2e

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

const (
	// maxBatchedValue is the padded size above which a shared request saves nothing.
	maxBatchedValue = 16 << 10
	// batchSuspendTime is how long gets are sent singly after a batch has failed, or has returned a large value.
	// It is also the timeout of a batch.
	batchSuspendTime = time.Second
)

// getBatcher lets concurrent strict gets in a namespace share their requests. A get starts at once if no other is under
// way. Otherwise it starts when that one has ended, or after minHedge, together with all gets that arrived in the
// meantime. It never joins a request that was sent before its call. The zero value is ready to use.
type getBatcher struct {
	mu             sync.Mutex
	newest         map[dsv.Namespace]*getBatch // a batch stays here until it has ended
	suspendedUntil time.Time
}

// getBatch is the gets that share one request. The first get to join sends it.
type getBatch struct {
	queries []e2e.ReadQuery
	started bool

	ended   chan struct{}
	results []request.ReadResult // nil if each get has to send its own request
}

// get makes a strict read of one secret, in a batch with concurrent gets if possible.
func (s *session) get(ctx context.Context, ns dsv.Namespace, query e2e.ReadQuery) (request.ReadResult, error) {
	alone := e2e.Read{Queries: []e2e.ReadQuery{query}, Labels: true}
	g, index, before := s.batcher.join(ns, query)
	if g == nil {
		return s.fetchOne(ctx, ns, alone)
	}
	if index == 0 {
		s.batcher.start(ctx, g, before)
		if len(g.queries) == 1 {
			defer s.batcher.end(ns, g)
			return s.fetchOne(ctx, ns, alone)
		}
		s.runBatch(ctx, ns, g)
	}
	select {
	case <-g.ended:
		if g.results != nil {
			return g.results[index], nil
		}
	case <-ctx.Done():
		go g.discard(index)
	}
	return s.fetchOne(ctx, ns, alone)
}

// runBatch sends the request of a batch. It gives up early, since one secret that is denied, damaged or always changing
// must not make the other gets fail.
func (s *session) runBatch(ctx context.Context, ns dsv.Namespace, g *getBatch) {
	defer s.batcher.end(ns, g)
	ctx, cancel := context.WithTimeout(ctx, batchSuspendTime)
	defer cancel()
	got, err := s.fetch(ctx, ns, e2e.Read{Queries: g.queries, Labels: true})
	if err == nil {
		g.results = got.results
	}
	if err != nil || slices.ContainsFunc(g.results, func(a request.ReadResult) bool { return a.PaddedSize > maxBatchedValue }) {
		s.batcher.suspend()
	}
}

// discard wipes the value of a get whose caller has stopped waiting.
func (g *getBatch) discard(index int) {
	<-g.ended
	if g.results != nil {
		g.results[index].Value.Wipe()
	}
}

// join adds a query to a batch, and returns the batch and the query's index in it. The batch is nil while batching is
// suspended. before is the batch that a new one waits for, or nil.
func (gs *getBatcher) join(ns dsv.Namespace, query e2e.ReadQuery) (g *getBatch, index int, before *getBatch) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if time.Now().Before(gs.suspendedUntil) {
		return nil, 0, nil
	}
	if gs.newest == nil {
		gs.newest = map[dsv.Namespace]*getBatch{}
	}
	g = gs.newest[ns]
	if g == nil || g.started || len(g.queries) == e2e.MaxGets {
		before, g = g, &getBatch{ended: make(chan struct{})}
		gs.newest[ns] = g
	}
	g.queries = append(g.queries, query)
	return g, len(g.queries) - 1, before
}

// start waits until g may be sent. From then on, no query joins it.
func (gs *getBatcher) start(ctx context.Context, g, before *getBatch) {
	if before != nil {
		select {
		case <-before.ended:
		case <-time.After(minHedge):
		case <-ctx.Done():
		}
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g.started = true
}

func (gs *getBatcher) end(ns dsv.Namespace, g *getBatch) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.newest[ns] == g {
		delete(gs.newest, ns)
	}
	close(g.ended)
}

func (gs *getBatcher) suspend() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.suspendedUntil = time.Now().Add(batchSuspendTime)
}
