package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
)

// groupTimeout is how long a group waits for the holders and the log. Then its members go on alone.
const groupTimeout = 500 * time.Millisecond

// errResendAlone stands for the reply of a holder that did not accept a PREPARE as part of a group.
var errResendAlone = errors.New("txn: the stage has to be sent alone")

// group runs the first steps of several attempts together: it sends one message to each holder, and one log record to
// each partition. It decides no outcome. A member is released once its COMMIT is sent to the log, or as soon as
// anything else happens to it. It then continues on its own goroutine from the step that it has reached.
//
// In this file, the members are those attempts, and not nodes.
type group struct {
	r    *Runner
	wake chan struct{} // is signaled when a reply has arrived

	mu      sync.Mutex // also guards all fields of the members
	members []*attempt // not released yet, in the order in which they came

	deliverMu sync.Mutex // is held while a reply is delivered, so that the group sees it for all members or for none
}

func newGroup(r *Runner) *group { return &group{r: r, wake: make(chan struct{}, 1)} }

// add hands an attempt over to a group that has not started.
func (g *group) add(a *attempt) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a.phases.enter(phaseQueue)
	a.released = make(chan struct{})
	a.wake = g.wake
	g.members = append(g.members, a)
}

// awaitRelease blocks until the group has released an attempt, which then belongs to its own goroutine again.
func (g *group) awaitRelease(ctx context.Context, a *attempt) {
	select {
	case <-a.released:
		return
	case <-ctx.Done():
	case <-g.r.lifecycle.Stopped():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.release(func(member *attempt) bool { return member == a })
}

// release removes the chosen members from the group, and lets their goroutines continue. The caller holds g.mu.
func (g *group) release(chosen func(*attempt) bool) {
	var staying []*attempt
	for _, a := range g.members {
		if chosen(a) {
			close(a.released)
		} else {
			staying = append(staying, a)
		}
	}
	g.members = staying
}

func everyMember(*attempt) bool { return true }

// start runs the group in the background, and returns its members. A single member is released at once.
func (g *group) start() []*attempt {
	g.mu.Lock()
	defer g.mu.Unlock()
	members := g.members
	if len(members) < 2 || !g.r.tasks.Go(g.run) {
		g.release(everyMember)
	}
	return members
}

func (g *group) run() {
	logErr := g.awaitLog()
	ctx, cancel := context.WithTimeout(g.r.tasks.Ctx, groupTimeout)
	defer cancel()
	g.mu.Lock()
	defer g.mu.Unlock()
	if logErr != nil { // Alone, a member of another partition may succeed.
		g.release(everyMember)
	}
	g.prepareAll()
	for len(g.members) > 0 && ctx.Err() == nil {
		g.mu.Unlock()
		select {
		case <-g.wake:
		case <-ctx.Done():
		}
		g.mu.Lock()
		g.processReplies()
		g.commitReady()
	}
	g.release(everyMember)
}

// deliverReplies calls deliver, which must not block, and wakes the group.
func (g *group) deliverReplies(deliver func()) {
	g.deliverMu.Lock()
	defer g.deliverMu.Unlock()
	deliver()
	notify(g.wake)
}

// notify wakes a group, and never blocks.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// awaitLog returns nil once the partitions of all members are known to accept records.
func (g *group) awaitLog() error {
	g.mu.Lock()
	partitions := lists.Map(byPartition(g.members), func(same []*attempt) dsv.Partition { return same[0].txid.Partition })
	g.mu.Unlock()
	ctx, cancel := context.WithTimeout(g.r.tasks.Ctx, groupTimeout)
	defer cancel()
	return g.r.prober.await(ctx, partitions...)
}

// byPartition splits attempts by their partition, and keeps their order.
func byPartition(attempts []*attempt) (out [][]*attempt) {
	for _, a := range attempts {
		i := slices.IndexFunc(out, func(others []*attempt) bool { return others[0].txid.Partition == a.txid.Partition })
		if i < 0 {
			i = len(out)
			out = append(out, nil)
		}
		out[i] = append(out[i], a)
	}
	return out
}

func (g *group) prepareAll() {
	if len(g.members) == 0 {
		return
	}
	if len(g.members) > 1 && hook.FailPoint(hook.GroupBeforePrepare) {
		return
	}
	for _, a := range g.members {
		a.step = stepPreparing
		a.phases.enter(phasePrepare)
	}
	first := g.members[0]
	for rank, holder := range first.holders {
		if len(g.members) > 1 && rank == first.writeQuorum-1 && hook.FailPoint(hook.GroupAmidPrepare) {
			break
		}
		g.sendPrepare(holder)
	}
}

// sendPrepare sends one holder the PREPAREs and shards of all members in one message. Each member gets its reply, even
// if it was released meanwhile.
func (g *group) sendPrepare(to dsv.NodeID) {
	var requests []replica.PrepareRequest
	var proofs []peer.Proof
	var ranks []int
	var answers []chan prepareReply
	for _, a := range g.members {
		rank := slices.Index(a.holders, to)
		requests = append(requests, a.prepareRequest(to, rank))
		proofs = append(proofs, a.proof())
		ranks = append(ranks, rank)
		answers = append(answers, a.replies)
	}
	done := func(acks []*metapb.Ack, err error) {
		g.deliverReplies(func() {
			for i, rank := range ranks {
				m := prepareReply{rank: rank, err: errResendAlone} // Alone, a write that is not at fault may succeed.
				if err == nil && acks[i] != nil {
					m = prepareReply{rank: rank, ack: acks[i]}
				}
				answers[i] <- m
			}
		})
	}
	send := func() peer.AbandonFunc { return g.r.peers.PrepareGroup(g.r.tasks.Ctx, to, requests, proofs, done) }
	if to != g.r.member.Node {
		abandon := shareAbandon(send(), len(g.members))
		for _, a := range g.members {
			a.abandons = append(a.abandons, abandon)
		}
	} else if !g.r.prepareLocally(send, requests...) {
		done(nil, replica.ErrStopped)
	}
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

// processReplies lets each member handle the replies that have arrived.
func (g *group) processReplies() {
	g.deliverMu.Lock()
	arrived := lists.Map(g.members, func(a *attempt) int { return len(a.replies) })
	g.deliverMu.Unlock()
	for i, a := range g.members {
		a.countAcks()
		for n := arrived[i]; n > 0 && len(a.countedAcks) < a.writeQuorum; n-- { // Verifying more signatures would only cost time.
			a.onReply(<-a.replies)
			a.countAcks()
		}
	}
}

// commitReady sends the COMMITs of all members that are ready to the log, and releases those members. It also releases
// the members that the replies to the group can no longer make ready.
func (g *group) commitReady() {
	g.release(func(a *attempt) bool { return a.holdersInGroup() < a.writeQuorum })
	ready := lists.FilterMap(g.members, func(a *attempt) (*attempt, bool) { return a, len(a.countedAcks) >= a.writeQuorum })
	for _, members := range byPartition(ready) {
		g.commit(members)
	}
	g.release(func(a *attempt) bool { return slices.Contains(ready, a) })
}

// holdersInGroup counts the holders that have acknowledged the attempt in its group, or still may.
func (a *attempt) holdersInGroup() (n int) {
	for rank := range a.holders {
		if !slices.Contains(a.resentRanks, rank) && !slices.Contains(a.refusedRanks, rank) {
			n++
		}
	}
	return n
}

// commit appends the COMMITs of attempts of one partition, in order. Those that the log does not take try again alone.
func (g *group) commit(attempts []*attempt) {
	commits := lists.Map(attempts, (*attempt).buildCommit)
	for len(commits) > 0 {
		record, n := meta.CommitRecord(commits)
		if n > 1 && hook.FailPoint(hook.GroupBeforeCommit) {
			return
		}
		if g.r.appender.Append(attempts[0].txid.Partition, record, nil) != nil {
			return
		}
		for _, a := range attempts[:n] {
			a.step = stepCommitting
			a.phases.enter(phaseCommit)
			a.phases.current.SetGroupSize(n)
		}
		if n > 1 && hook.FailPoint(hook.GroupAfterCommit) {
			return
		}
		commits = commits[n:]
		attempts = attempts[n:]
	}
}
