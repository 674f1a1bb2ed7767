package txn

import (
	"bytes"
	"errors"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
)

// errResendAlone stands for the reply of a holder that did not accept a PREPARE together with others.
var errResendAlone = errors.New("txn: the PREPARE has to be sent alone")

// prepareReply is a holder's answer to a PREPARE.
type prepareReply struct {
	rank int
	ack  *metapb.Ack
	err  error
}

// prepareAlone sends the holder of a rank the attempt's PREPARE and its shards.
func (a *attempt) prepareAlone(rank int) {
	a.sendPrepare(a.holders[rank], rank, func(ack *metapb.Ack, err error) { a.deliver(prepareReply{rank, ack, err}) })
}

// prepareLearners sends each learner the same as the holder that it replaces.
func (a *attempt) prepareLearners() {
	for rank, learner := range a.learners {
		if learner != "" {
			a.sendPrepare(learner, rank, func(*metapb.Ack, error) {})
		}
	}
}

// sendPrepare sends a node the PREPARE with the shards of a rank, and calls done with the reply, at most once. It does
// not block.
func (a *attempt) sendPrepare(to dsv.NodeID, rank int, done func(*metapb.Ack, error)) {
	r := a.r
	q := a.prepareRequest(to, rank)
	proof := a.proof()
	send := func() peer.AbandonFunc { return r.peers.Prepare(r.tasks.Ctx, to, q, proof, done) }
	if to != r.member.Node {
		a.abandons = append(a.abandons, send())
	} else if !r.prepareLocally(send, q) {
		done(nil, replica.ErrStopped)
	}
}

// prepareTogether sends one holder the PREPAREs and shards of all members in one message. Each member gets its reply,
// even if it has left the group meanwhile.
func (g *group) prepareTogether(to dsv.NodeID) {
	members := g.members
	requests := make([]replica.PrepareRequest, len(members))
	proofs := make([]peer.Proof, len(members))
	for i, a := range members {
		requests[i] = a.prepareRequest(to, slices.Index(a.holders, to))
		proofs[i] = a.proof()
	}
	done := func(acks []*metapb.Ack, err error) {
		g.deliverMu.Lock()
		defer g.deliverMu.Unlock()
		for i, a := range members {
			m := prepareReply{rank: slices.Index(a.holders, to), err: errResendAlone} // Alone, a write that is not at fault may succeed.
			if err == nil && acks[i] != nil {
				m = prepareReply{rank: m.rank, ack: acks[i]}
			}
			a.deliver(m)
		}
	}
	send := func() peer.AbandonFunc { return g.r.peers.PrepareGroup(g.r.tasks.Ctx, to, requests, proofs, done) }
	if to != g.r.member.Node {
		abandon := shareAbandon(send(), len(members))
		for _, a := range members {
			a.abandons = append(a.abandons, abandon)
		}
	} else if !g.r.prepareLocally(send, requests...) {
		done(nil, replica.ErrStopped)
	}
}

// deliver queues a reply, and wakes the attempt's group. It never blocks. A group that the attempt joins later finds
// the reply when it starts.
func (a *attempt) deliver(m prepareReply) {
	a.replies <- m
	select {
	case a.group.Load().wake <- struct{}{}:
	default:
	}
}

// prepareRequest returns the PREPARE with the shards of a rank. A request to this node gets copies of the shards, since
// it can outlast the attempt, which wipes the originals.
func (a *attempt) prepareRequest(to dsv.NodeID, rank int) replica.PrepareRequest {
	q := replica.PrepareRequest{Prepare: a.prepare, From: a.r.member.Node, Shards: make([][]byte, len(a.shards))}
	q.Account = a.req.Proof.Reader.Account // Other holders derive it from the proof.
	for i, shards := range a.shards {
		switch {
		case shards == nil:
		case to == q.From:
			q.Shards[i] = bytes.Clone(shards[rank])
		default:
			q.Shards[i] = shards[rank]
		}
	}
	return q
}

// prepareLocally runs send, a PREPARE to this node, on a new goroutine, and then wipes the requests' shards. If the
// runner is closed, it only wipes them, and returns false.
func (r *Runner) prepareLocally(send func() peer.AbandonFunc, requests ...replica.PrepareRequest) bool {
	wipe := func() {
		for _, q := range requests {
			crypt.Wipe(q.Shards)
		}
	}
	started := r.tasks.Go(func() {
		defer wipe()
		send()
	})
	if !started {
		wipe()
	}
	return started
}

// shareAbandon returns a function that abandons a request shared by n attempts. It takes effect only at the n-th call,
// since until then some attempt still waits for the reply.
func shareAbandon(abandon peer.AbandonFunc, n int) peer.AbandonFunc {
	var mu sync.Mutex
	all := make([]func(), 0, n)
	return func(onDone func()) {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, onDone)
		if len(all) < n {
			return
		}
		abandon(func() {
			for _, onDone := range all {
				onDone()
			}
		})
	}
}
