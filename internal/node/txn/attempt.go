package txn

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// attempt is one try of a transaction, under one transaction id. A group takes it as far as its COMMIT, while the
// caller's goroutine waits for the outcome.
type attempt struct {
	r    *Runner
	req  *Request
	txid dsv.TxID
	// preimage is what txid is made of. It stays secret until the COMMIT, so that nobody else can commit under this id.
	preimage []byte
	prepare  *meta.Prepare // what the holders and the log get
	shards   [][][]byte    // by operation and rank
	holders  []dsv.NodeID
	// learners has the node that will replace each holder, or "". Their acknowledgements do not count.
	learners    []dsv.NodeID
	writeQuorum int

	// replies has room for one reply of every holder, so that no connection waits for an attempt that has ended.
	replies chan prepareReply
	// group is the one that the attempt has joined last.
	group atomic.Pointer[group]
	// dismissed receives the reason if that group gives the attempt up.
	dismissed chan error

	// The fields below belong to the group. The caller's goroutine must call leaveGroup before it uses them.

	step     step
	tally    tally
	abandons []peer.AbandonFunc // one for each PREPARE that was sent to another node
	phases   phases
}

// step is how far an attempt has come. It only grows, except between the last two.
type step uint8

const (
	stepNew        step = iota // its group has not started
	stepProbing                // it waits for a sign that the log takes records
	stepPreparing              // the PREPAREs were sent, but no COMMIT yet
	stepCommitting             // the newest COMMIT was sent to the log, and has not been applied yet
	stepRecommit               // the newest COMMIT was void because of its acknowledgements, so another is needed
)

// prepareSent reports whether a holder may have staged the attempt.
func (a *attempt) prepareSent() bool { return a.step >= stepPreparing }

// commitSent reports whether a COMMIT was sent to the log. From then on the transaction can take effect.
func (a *attempt) commitSent() bool { return a.step >= stepCommitting }

// runAttempt tries a transaction once, under a new id.
func (r *Runner) runAttempt(ctx context.Context, req *Request) (res Result, err error) {
	if err := r.Admit(req); err != nil {
		return Result{}, err
	}
	p := r.partitions.PartitionOf(req.NS)
	conf := r.partitions.ConfigOf(p) // Admit has seen that there is one.
	// Nothing may be written into a log that has lost records. This waits only after a start, or if other nodes are ahead.
	if err := r.appender.CatchUpForWrite(ctx, p); err != nil {
		return Result{}, err
	}
	a := &attempt{
		r:           r,
		req:         req,
		preimage:    make([]byte, 32),
		holders:     conf.Holders[p],
		learners:    conf.Learners(p),
		writeQuorum: r.member.Quorum.W,
		replies:     make(chan prepareReply, conf.Q.N),
		tally:       tally{verified: make([]*metapb.Ack, conf.Q.N)},
		phases:      phases{request: req.Proof.Span},
	}
	// The id has the start time by the partition's clock E. A COMMIT is void unless it is in the log within meta.MaxSkew
	// of that, so every attempt is decided or expires (I6).
	_, _ = rand.Read(a.preimage)
	a.txid = dsv.TxIDOf(p, r.partitions.EstimateE(p), r.member.Node, a.preimage)
	defer func() { crypt.Wipe(slices.Concat(a.shards...)) }()
	a.phases.enter(phaseSplit)
	defer func() { a.phases.end(res, err) }()
	if err := a.seal(conf); err != nil {
		return Result{}, err
	}
	if err := r.clock.CheckWriteTime(ctx, a.prepare); err != nil {
		return Result{}, err
	}
	return a.run(ctx, conf)
}

// seal encrypts every value, splits it into shards, and builds the PREPARE, which is the same for all holders and for
// the log.
func (a *attempt) seal(conf *meta.Config) error {
	basis, err := replica.Read(a.r.db, func(tx store.Txn) (request.Basis, error) { return a.req.ReadBasis(tx, conf) })
	if err != nil {
		return err
	}
	var b []byte
	if b, a.shards, err = a.req.Seal(conf, a.txid, a.r.member.Node, basis); err != nil {
		return err
	}
	a.prepare, err = a.r.partitions.DecodePrepare(b)
	return err
}

// run hands the attempt to a group, and waits for the outcome.
func (a *attempt) run(ctx context.Context, conf *meta.Config) (Result, error) {
	if ctx.Err() != nil {
		// Staged for nobody, the write would force reads of its secrets to use the log until it expires.
		return a.fail(a.timeoutError())
	}
	// The subscription precedes the COMMIT, so no event is missed. This node's applier sends one for each COMMIT of the
	// transaction that it applies.
	events, stop := a.r.notifier.Subscribe(a.txid)
	defer stop()

	if a.groupable(conf) {
		q := a.r.queues.queueFor(a.holders, a.shardBytes())
		defer q.leave(a)
		a.phases.enter(phaseQueue)
		q.join(a)
		if a.req.OnJoin != nil {
			a.req.OnJoin(a.txid)
		}
	} else {
		a.goAlone()
	}
	defer a.abandonPrepares()
	a.req.Withdraw()
	return a.awaitOutcome(ctx, events)
}

// abandonPrepares stops waiting for the holders that have not replied. It leaves the group even after a panic, since
// the shards are about to be wiped.
func (a *attempt) abandonPrepares() {
	a.leaveGroup()
	for _, abandon := range a.abandons {
		a.req.InFlight.Add(1)
		abandon(a.req.InFlight.Done)
	}
}

// awaitOutcome waits until this node has applied the decision, or the attempt has failed.
func (a *attempt) awaitOutcome(ctx context.Context, events <-chan replica.Event) (Result, error) {
	// Each case first leaves the group. So no COMMIT can be sent once fail has seen that none was (I8).
	for {
		select {
		case e := <-events:
			if e.Decided != nil && hook.FailPoint(hook.BeforeDecision) {
				continue
			}
			a.leaveGroup()
			switch {
			case e.Decided != nil:
				return a.onDecision(e)
			case e.Digest != a.prepare.Digest:
				// Somebody uses the id with another PREPARE. This one can still commit.
			case e.Void == meta.VoidLate, e.Void == meta.VoidEpoch:
				// No later COMMIT can be valid either, so a new attempt cannot make the write take effect twice.
				return Result{}, errRetry
			case e.Void == meta.VoidAcks && a.commitSent():
				// A store was replaced meanwhile. Other holders may have acknowledged.
				a.step = stepRecommit
			}
		case err := <-a.dismissed:
			a.leaveGroup()
			if err != errGoAlone {
				return a.fail(err)
			}
		case <-a.r.lifecycle.Stopped():
			a.leaveGroup()
			return a.fail(errStopped)
		case <-ctx.Done():
			a.leaveGroup()
			if a.mayBeDuplicate(ctx) {
				return a.finishDuplicate(ctx, events)
			}
			return a.onContextDone(events)
		}
		if a.step != stepCommitting {
			a.goAlone()
		}
	}
}

// goAlone starts a group of one, which goes on from the step that the attempt has reached.
func (a *attempt) goAlone() {
	g := newGroup(a.r)
	g.add(a)
	g.start()
}

// leaveGroup takes the attempt back from its group, if it is still there.
func (a *attempt) leaveGroup() {
	g := a.group.Load()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.remove(a)
}
