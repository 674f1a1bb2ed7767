package e2e

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/direct"
	"github.com/dsvault/dsv/internal/request"
)

const (
	// maxBatchedValue is the padded size above which a shared request saves nothing.
	maxGroupedValue = 16 << 10
	// batchSuspendTime is how long gets are sent singly after a batch has failed, or has returned a large value.
	// It is also the timeout of a batch.
	aloneFor = time.Second
)

// getBatcher lets concurrent strict gets in a namespace share their requests. A get starts at once if no other is under
// way. Otherwise it starts when that one has ended, or after minHedge, together with all gets that arrived in the
// meantime. It never joins a request that was sent before its call. The zero value is ready to use.
type groups struct {
	mu         sync.Mutex
	newest     map[dsv.Namespace]*group // a batch stays here until it has ended
	aloneUntil time.Time
}

// getBatch is the gets that share one request. The first get to join sends it.
type group struct {
	questions []direct.ReadQuery
	started   bool

	ended   chan struct{}
	answers []request.ReadResult // nil if each get has to send its own request
}

// get makes a strict read of one secret, in a batch with concurrent gets if possible.
func (s *session) get(ctx context.Context, ns dsv.Namespace, question direct.ReadQuery) (request.ReadResult, error) {
	alone := direct.Read{Queries: []direct.ReadQuery{question}, Labels: true}
	g, index, before := s.groups.join(ns, question)
	if g == nil {
		return s.fetchOne(ctx, ns, alone)
	}
	if index == 0 {
		s.groups.start(ctx, g, before)
		if len(g.questions) == 1 {
			defer s.groups.end(ns, g)
			return s.fetchOne(ctx, ns, alone)
		}
		s.runGroup(ctx, ns, g)
	}
	select {
	case <-g.ended:
		if g.answers != nil {
			return g.answers[index], nil
		}
	case <-ctx.Done():
		go g.discard(index)
	}
	return s.fetchOne(ctx, ns, alone)
}

// runBatch sends the request of a batch. It gives up early, since one secret that is denied, damaged or always changing
// must not make the other gets fail.
func (s *session) runGroup(ctx context.Context, ns dsv.Namespace, g *group) {
	defer s.groups.end(ns, g)
	ctx, cancel := context.WithTimeout(ctx, aloneFor)
	defer cancel()
	got, err := s.fetch(ctx, ns, direct.Read{Queries: g.questions, Labels: true})
	if err == nil {
		g.answers = got.answers
	}
	if err != nil || slices.ContainsFunc(g.answers, func(a request.ReadResult) bool { return a.PaddedSize > maxGroupedValue }) {
		s.groups.suspend()
	}
}

// discard wipes the value of a get whose caller has stopped waiting.
func (g *group) discard(index int) {
	<-g.ended
	if g.answers != nil {
		g.answers[index].Value.Wipe()
	}
}

// join adds a query to a batch, and returns the batch and the query's index in it. The batch is nil while batching is
// suspended. before is the batch that a new one waits for, or nil.
func (gs *groups) join(ns dsv.Namespace, question direct.ReadQuery) (g *group, index int, before *group) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if time.Now().Before(gs.aloneUntil) {
		return nil, 0, nil
	}
	if gs.newest == nil {
		gs.newest = map[dsv.Namespace]*group{}
	}
	g = gs.newest[ns]
	if g == nil || g.started || len(g.questions) == direct.MaxGets {
		before, g = g, &group{ended: make(chan struct{})}
		gs.newest[ns] = g
	}
	g.questions = append(g.questions, question)
	return g, len(g.questions) - 1, before
}

// start waits until g may be sent. From then on, no query joins it.
func (gs *groups) start(ctx context.Context, g, before *group) {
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

func (gs *groups) end(ns dsv.Namespace, g *group) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.newest[ns] == g {
		delete(gs.newest, ns)
	}
	close(g.ended)
}

func (gs *groups) suspend() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.aloneUntil = time.Now().Add(aloneFor)
}
