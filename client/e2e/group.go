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
	// maxGroupedValue is the padded size above which a shared request saves nothing.
	maxGroupedValue = 16 << 10
	// aloneFor is how long gets go alone after a group has failed, or has met a large value.
	aloneFor = time.Second
)

// groups lets concurrent strict gets in a namespace share their requests. A get starts at once if no other is under
// way. Otherwise it starts when that one has ended, or after minHedge, together with all that came meanwhile. It never
// joins a request that was sent before its call. The zero value is ready to use.
type groups struct {
	mu         sync.Mutex
	newest     map[dsv.Namespace]*group // until it has ended
	aloneUntil time.Time
}

// group is the gets of one request. The first to join runs it.
type group struct {
	questions []direct.Question
	started   bool

	ended   chan struct{}
	answers []request.Answer // nil if each get has to ask alone
}

// get answers a question about the newest state.
func (s *session) get(ctx context.Context, ns dsv.Namespace, question direct.Question) (request.Answer, error) {
	alone := direct.Read{Questions: []direct.Question{question}, Labels: true}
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

// runGroup gives up early, since one secret that is denied, damaged or always changing must not fail the others.
func (s *session) runGroup(ctx context.Context, ns dsv.Namespace, g *group) {
	defer s.groups.end(ns, g)
	ctx, cancel := context.WithTimeout(ctx, aloneFor)
	defer cancel()
	got, err := s.fetch(ctx, ns, direct.Read{Questions: g.questions, Labels: true})
	if err == nil {
		g.answers = got.answers
	}
	if err != nil || slices.ContainsFunc(g.answers, func(a request.Answer) bool { return a.PaddedSize > maxGroupedValue }) {
		s.groups.suspend()
	}
}

// discard wipes the value of a get whose caller has left.
func (g *group) discard(index int) {
	<-g.ended
	if g.answers != nil {
		g.answers[index].Value.Wipe()
	}
}

// join returns the group of a question and its index there, or nil if it has to go alone. before is the group that a
// new one waits for, or nil.
func (gs *groups) join(ns dsv.Namespace, question direct.Question) (g *group, index int, before *group) {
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

// start waits for the turn of a group. From then on its questions stay as they are.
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
