package e2e

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// quorumRequest is a message that changes nothing, and to which enough members must give equal answers.
type quorumRequest struct {
	message
	ns dsv.Namespace // the request goes to its holders, or to all members if it is zero
	// complete, if set, reports whether the round has everything that a successful answer needs. It can read the
	// shards.
	complete func(agreement) bool
	// skipPutsBody, if set, returns the body with e2e.Read.SkipPuts, for holders that cannot reach the log.
	skipPutsBody func() []byte
}

// agreement is an answer that enough members have given.
type agreement struct {
	cluster     *cluster
	equal       replies
	all         replies // all replies of its round
	belowQuorum bool    // k answers are equal, but fewer than a quorum, so one lying holder could have hidden a write
}

// lowestOffset returns the lowest offset among the equal answers. An honest holder has reached that offset too.
func (a agreement) lowestOffset() int64 {
	return slices.Min(lists.Map(a.equal, func(r *reply) int64 { return r.applied }))
}

func (a agreement) decode(message any) error {
	if json.Unmarshal(a.equal[0].parts[0], message) != nil {
		return errAgreedMalformed
	}
	return nil
}

// agreed sends a request to the holders of a namespace, and decodes the answer on which they agree.
func agreed[A any](ctx context.Context, s *session, ns dsv.Namespace, m message) (answer A, _ error) {
	a, err := s.agree(ctx, quorumRequest{message: m, ns: ns})
	if err != nil {
		return answer, err
	}
	err = a.decode(&answer)
	return answer, err
}

// agree repeats a request in rounds until the members agree. If they agree on a refusal, that is the error.
func (s *session) agree(ctx context.Context, q quorumRequest) (a agreement, err error) {
	p := &poll{s: s, quorumRequest: q, grace: extraWait}
	err = s.retry(ctx, func(c *cluster) (err error) {
		a, err = p.round(ctx, c)
		if q.skipPutsBody != nil && slices.ContainsFunc(a.all, lacksLog) && dsv.KindOf(err) == dsv.KindUnavailable {
			if second, failure := p.skipPuts().round(ctx, c); failure == nil {
				a = second
				return nil
			}
		}
		return err
	})
	return a, withRequestID(err, q.id)
}

// poll keeps the state of a quorumRequest between its rounds. tests/faults/model/e2e_read.pml is its model.
type poll struct {
	s *session
	quorumRequest
	rounds int
	grace  time.Duration
	// coveredConfig is the id of a CONFIG under which a quorum has reported its offsets. minOffset then covers every
	// acknowledged write, so k equal answers are enough.
	coveredConfig string
}

// skipPuts returns a poll for one round in which the holders skip staged puts. The offsets of that round do not cover
// those puts, so they must not change p.
func (p *poll) skipPuts() *poll {
	second := &poll{s: p.s, quorumRequest: p.quorumRequest, rounds: p.rounds, grace: p.grace}
	second.body = p.skipPutsBody()
	second.sameOffset = true
	return second
}

func lacksLog(r *reply) bool { return dsv.CodeOf(r.failure) == dsv.CodeLogUnavailable }

// quorum returns the number of holders among which at least two have staged any acknowledged write.
func (p *poll) quorum(c *cluster) int {
	if p.ns.IsZero() {
		return c.Q.K
	}
	return max(c.Q.K, c.Q.N-c.Q.W+2)
}

func (p *poll) round(ctx context.Context, c *cluster) (agreement, error) {
	need := p.quorum(c)
	if p.coveredConfig == c.id {
		need = c.Q.K
	}
	m := p.message
	a := agreement{cluster: c}
	done := false
	r := round{
		members: c.holders(p.ns),
		initial: need,
		send:    func(_ int, to member) *reply { return p.s.send(ctx, to, m).requireConfig(c) },
		done: func(got replies) bool {
			a.all, a.equal = got, got.largestEqualSet()
			done = len(a.equal) >= need && p.completes(a)
			// In the first round, further answers are unlikely to be equal without minOffset, and one may never come.
			split := p.rounds == 0 && len(a.equal) < need && lists.Count(got, (*reply).answered) >= need
			return done || split || got.showOtherConfig(c)
		},
		startGrace: func(got replies) bool { return lists.Count(got, (*reply).answered) >= c.Q.K },
		grace:      p.grace,
	}
	if p.rounds > 0 {
		r.initial = len(r.members)
	}
	got := p.s.gather(ctx, r)
	defer got.wipe()
	answers := got.where((*reply).answered)
	undisputed := len(a.equal) >= c.Q.K && len(a.equal) == len(answers) && !slices.ContainsFunc(got, hasOtherConfig)
	if !done && undisputed && len(a.equal) < need && ctx.Err() == nil {
		a.belowQuorum = true
		done = p.completes(a)
	}
	if done {
		for _, other := range answers.where(func(r *reply) bool { return !r.equals(a.equal[0]) }) {
			other.from.markSuspect()
		}
		return a, a.equal[0].refusal()
	}

	p.raiseMinOffset(c, answers)
	switch {
	case len(a.equal) >= need, a.belowQuorum:
		p.grace *= 2 // A large shard may be on its way.
		return a, tooFewShards(r.members, got, c.Q.K)
	case len(answers) < c.Q.K, slices.ContainsFunc(got, hasOtherConfig):
		return a, tooFew(r.members, got, need)
	}
	return a, errRetryNow
}

func (p *poll) completes(a agreement) bool {
	return p.complete == nil || !a.equal[0].succeeded() || p.complete(a)
}

// raiseMinOffset ends a round, and raises minOffset to the highest offset among its answers.
func (p *poll) raiseMinOffset(c *cluster, answers replies) {
	p.rounds++
	snapshots := answers.where((*reply).fromSnapshot)
	for _, r := range snapshots {
		p.minOffset = max(p.minOffset, r.applied)
	}
	if len(snapshots) >= p.quorum(c) {
		p.coveredConfig = c.id
	}
}

func tooFewShards(holders []member, got replies, k int) error {
	return &dsv.Error{
		Kind:       dsv.KindUnavailable,
		Code:       dsv.CodeNotEnoughShards,
		Detail:     "too few nodes answered with a valid shard: try again, or run dsvctl status",
		Silent:     tooFew(holders, got, k).Silent,
		RetryAfter: time.Second,
	}
}
