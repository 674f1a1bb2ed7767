package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

const (
	// maxAck limits the bytes of an acknowledgement, so that no holder can make COMMIT too large.
	maxAck = 2 << 10
	// commitHedge is the minimum wait before COMMIT goes to further holders. A second COMMIT record would only be void.
	commitHedge = 100 * time.Millisecond
)

// attempt is one try of a transaction, under its own transaction id.
type attempt struct {
	t           *transaction
	cluster     *cluster
	tx          dsv.TxID
	preimage    [32]byte // of tx; no member sees it before COMMIT
	prepareBody []byte
	holders     []member // those that have acknowledged come first

	mu   sync.Mutex
	acks []*metapb.Ack // by rank; late ones are added while COMMIT is under way
}

// prepare sends PREPARE and the shards to the holders and learners. It returns nil once w holders have acknowledged.
// After an error the attempt cannot take effect.
func (a *attempt) prepare(ctx context.Context, w *request.Write, gateway dsv.NodeID, begun e2e.BeginResponse) error {
	if ctx.Err() != nil { // A staged write would make reads of its secrets use the log until it expires.
		return errRetryNow
	}
	c := a.cluster
	_, _ = rand.Read(a.preimage[:])
	a.tx = dsv.TxIDOf(c.partitionOf(w.NS), begun.T0, gateway, a.preimage[:])
	a.acks = make([]*metapb.Ack, c.Q.N)
	holders := c.holders(w.NS)
	members := slices.Concat(holders, c.ranked(c.Learners(a.tx.Partition)))
	messages, err := a.seal(w, gateway, begun.Basis, members)
	if err != nil {
		return err
	}
	ofHolder := func(r *reply) bool { return slices.Contains(holders, r.from) }
	got := a.t.s.gather(ctx, round{
		members: members,
		initial: len(members),
		send: func(i int, to member) *reply {
			defer clear(messages[i].body)
			r := a.t.s.send(ctx, to, messages[i])
			if ofHolder(r) {
				a.saveAck(r)
			}
			return r
		},
		done: func(got replies) bool {
			got = got.where(ofHolder)
			return lists.Count(got, (*reply).succeeded) >= c.Q.W || got.refusal(c.Q.K) != nil
		},
		startGrace: func(got replies) bool {
			return lists.Count(got, func(r *reply) bool { return ofHolder(r) && !r.succeeded() }) > c.Q.N-c.Q.W
		},
		grace: extraWait,
	}).where(ofHolder)

	acked := got.where((*reply).succeeded)
	if len(acked) >= c.Q.W {
		others := acked.notReplied(holders)
		a.holders = append(slices.DeleteFunc(slices.Clone(holders), func(m member) bool { return slices.Contains(others, m) }), others...)
		return nil
	}
	// Two kinds of refusals do not count: a conflict, which is only about this attempt's id, and one under another
	// CONFIG, as a former holder gives it.
	current := got.where(func(r *reply) bool { return r.requireConfig(c).status != http.StatusConflict })
	return cmp.Or(current.refusal(c.Q.K), tooFewForWrite(holders, got, c.Q.W))
}

// seal builds PREPARE, and returns a message for each member with the shards of its rank.
func (a *attempt) seal(w *request.Write, gateway dsv.NodeID, basis request.Basis, members []member) ([]message, error) {
	prepare, shards, err := w.Seal(&a.cluster.Config, a.tx, gateway, basis)
	defer crypt.Wipe(slices.Concat(shards...))
	if err != nil {
		return nil, err
	}
	a.prepareBody = prepare
	return lists.Map(members, func(m member) message {
		parts := make([][]byte, 1+len(shards))
		parts[0] = prepare
		for i, byRank := range shards {
			if byRank != nil {
				parts[1+i] = byRank[m.rank]
			}
		}
		return a.t.post(e2e.PathPrepare, e2e.Prepare{IdempotencyKey: a.t.key}, parts...)
	}), nil
}

// saveAck stores an acknowledgement under the rank of the member that sent it. It cannot verify the signature, since
// only members know the keys of the stores.
func (a *attempt) saveAck(r *reply) {
	ack := new(metapb.Ack)
	if !r.decode(ack) {
		return
	}
	if len(ack.GetSignature()) == 0 || proto.Size(ack) > maxAck {
		r.failure = errMalformed
		return
	}
	ack.Holder = uint32(r.from.rank)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acks[r.from.rank] = ack
}

func tooFewForWrite(holders []member, got replies, w int) error {
	e := tooFew(holders, got, w)
	if e.Code == dsv.CodeNotReady || e.Code == client.CodeUnreachable && e.Have > 0 {
		e.Code, e.Phase = dsv.CodeWriteQuorum, dsv.PhaseWriting
	}
	e.Detail = "nothing took effect: " + e.Detail
	return e
}

// commit sends COMMIT to one holder, and to the others if that brings no outcome. From here on, only a verdict that k
// holders report counts. Every error is KindUnknownOutcome.
func (a *attempt) commit(ctx context.Context) (verdict e2e.Verdict, _ error) {
	s, k := a.t.s, a.cluster.Q.K
	outcome := a.t.post(e2e.PathOutcome, e2e.Outcome{Operation: a.tx.String(), Epoch: a.cluster.Epoch})
	verdicts := func(got replies) replies { return got.where((*reply).succeeded).largestEqualSet() }
	for backoff := minBackoff; ; backoff = min(3*backoff, maxBackoff) {
		isRetry := backoff > minBackoff
		got := s.gather(ctx, round{
			members:    a.holders,
			initial:    k,
			hedgeDelay: max(s.hedgeDelay(), commitHedge),
			send: func(i int, to member) *reply {
				if i == 0 || i >= k || isRetry {
					return s.send(ctx, to, a.commitMessage())
				}
				return s.send(ctx, to, outcome)
			},
			done:       func(got replies) bool { return len(verdicts(got)) >= k },
			startGrace: func(got replies) bool { return len(got) >= k },
			grace:      extraWait + backoff,
		})
		equal := verdicts(got)
		if len(equal) >= k && equal[0].decode(&verdict) && verdict.Tx == a.tx && verdict.Status.State.Final() {
			return verdict, nil
		}
		if got.refusal(k) != nil || !sleep.For(ctx, withJitter(backoff)) {
			return verdict, request.UnknownOutcome(a.tx)
		}
	}
}

// commitMessage returns COMMIT with the acknowledgements that have arrived so far.
func (a *attempt) commitMessage() message {
	a.mu.Lock()
	defer a.mu.Unlock()
	acks := lists.FilterMap(a.acks, func(ack *metapb.Ack) (*metapb.Ack, bool) { return ack, ack != nil })
	return a.t.post(e2e.PathCommit, e2e.Commit{Preimage: a.preimage[:], Acks: acks}, a.prepareBody)
}
