package gateway

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// maxRest is the longest that a line leaves its secret to other gateways.
const maxRest = time.Second / 2

// turns orders this gateway's updates of contended secrets under max_versions. It is safe for concurrent use.
//
// The updates of one secret wait in a line, and go in rounds. The first of a round compares its value with the stored
// one. Each further one follows the update before it, whose value it is compared with in memory, so the whole chain fits
// one group. Only one gateway's chain can win at a time, so a line that has won rests while the others take their turns.
//
// All this only saves rounds. The checks in the log alone keep identical updates from making two versions.
type turns struct {
	runner *txn.Runner
	quorum dsv.Quorum

	mu    sync.Mutex
	lines map[dsv.Path]*line
}

// line has the updates of one secret.
type line struct {
	waiting     []*place  // those that came first are in front
	contendedAt time.Time // when an update has last lost a round, or followed another
	rivalAt     time.Time // when a write from outside the line has last been in the way
	restUntil   time.Time

	// These describe the current round.
	began   time.Time
	last    *place // the end of its chain
	size    int    // how many updates it has had
	running int    // how many of them have not ended
	won     bool   // one of them has written, and was not overtaken
}

// place is an update in a line. Its fields belong to turns, except that the update may read follows during its turn.
type place struct {
	req     *txn.Request
	came    time.Time
	line    *line
	granted chan time.Time // receives the time at which the turn begins

	hasTurn bool
	follows *request.Link // nil for the first of a round
}

func newPlace(req *txn.Request) *place {
	return &place{req: req, came: time.Now(), granted: make(chan time.Time, 1)}
}

// isContended reports whether new updates of a secret must line up. Updates that change nothing do not keep that up,
// since they need not wait for each other.
func (t *turns) isContended(path dsv.Path) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lines[path]
	return l != nil && time.Since(l.contendedAt) < contendedFor
}

// await ends the turn that p may have, and reports whether it has got another before ctx ends. overtaken says that the
// update has lost a round. The caller must call leave in the end.
func (t *turns) await(ctx context.Context, p *place, overtaken bool) bool {
	t.enter(p, overtaken)
	select {
	case begins := <-p.granted:
		rest := time.Until(begins)
		return rest <= 0 || sleep.For(ctx, rest)
	case <-ctx.Done():
		return false
	}
}

func (t *turns) enter(p *place, overtaken bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.line == nil {
		p.line = t.lineOf(p.req.Path(0))
	}
	l := p.line
	if overtaken {
		l.contendedAt = time.Now()
	}
	if overtaken && p.hasTurn {
		l.rivalAt = time.Now()
	}
	behind := slices.IndexFunc(l.waiting, func(other *place) bool { return other.came.After(p.came) })
	if behind < 0 {
		behind = len(l.waiting)
	}
	l.waiting = slices.Insert(l.waiting, behind, p)
	t.endTurn(p)
}

// lineOf returns the line of a secret. When it makes one, it forgets those that are no longer needed.
func (t *turns) lineOf(path dsv.Path) *line {
	if t.lines[path] == nil {
		maps.DeleteFunc(t.lines, func(_ dsv.Path, l *line) bool {
			return l.running == 0 && time.Since(l.contendedAt) >= contendedFor
		})
		t.lines[path] = new(line)
	}
	return t.lines[path]
}

// leave takes an update out of its line for good.
func (t *turns) leave(p *place, wrote bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := p.line
	l.waiting = slices.DeleteFunc(l.waiting, func(other *place) bool { return other == p })
	l.won = l.won || wrote
	t.endTurn(p)
}

// noteRival notes that an update has met an undecided write, which may be that of a gateway that keeps losing.
func (t *turns) noteRival(p *place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.line.rivalAt = time.Now()
}

// endTurn ends the turn of p, if it has one. Once a round is over, it begins the next.
func (t *turns) endTurn(p *place) {
	l := p.line
	if p.hasTurn {
		p.hasTurn = false
		l.running--
	}
	if l.running > 0 {
		return
	}
	now := time.Now()
	if l.won && now.Sub(l.rivalAt) < contendedFor {
		rivals := time.Duration(t.quorum.N - 1)
		l.restUntil = now.Add(min(rivals*now.Sub(l.began), maxRest))
	}
	l.won = false
	l.size = 0
	l.last = nil
	if len(l.waiting) == 0 {
		return
	}
	l.began = now
	if l.restUntil.After(now) {
		l.began = l.restUntil
	}
	l.grant(0, nil)
}

// extendChain lets the next update with another value follow p, whose transaction has just joined a group.
func (t *turns) extendChain(p *place, link request.Link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := p.line
	if l.last != p || l.size >= meta.GroupOps(t.quorum.N) {
		return
	}
	next := slices.IndexFunc(l.waiting, func(other *place) bool {
		return other.req.MayChain() && !other.req.Ops[0].Value.Equal(p.req.Ops[0].Value)
	})
	if next < 0 {
		return
	}
	l.contendedAt = time.Now()
	t.runner.Expect(l.waiting[next].req)
	l.grant(next, &link)
}

// grant adds the waiting update at an index to the current round.
func (l *line) grant(index int, follows *request.Link) {
	p := l.waiting[index]
	l.waiting = slices.Delete(l.waiting, index, index+1)
	l.last = p
	l.size++
	l.running++
	p.hasTurn = true
	p.follows = follows
	p.granted <- l.began
}
