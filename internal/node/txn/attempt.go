package txn

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
)

// logCheckInterval is how often an attempt checks whether the log still responds.
const logCheckInterval = 25 * time.Millisecond

type prepareReply struct {
	rank int
	ack  *metapb.Ack
	err  error
}

// attempt is one try of a transaction, under one transaction id. Only the goroutine that calls run uses its fields,
// except while the attempt is a member of a group.
type attempt struct {
	r           *Runner
	req         *Request
	txid        dsv.TxID
	preimage    []byte        // secret until the COMMIT, so that nobody else can commit under this id; see dsv.TxIDOf
	prepare     *meta.Prepare // what the holders and the log get
	holders     []dsv.NodeID
	learners    []dsv.NodeID // the node that will replace each holder, or ""; their acknowledgements do not count
	writeQuorum int
	shards      [][][]byte         // by operation and rank
	abandons    []peer.AbandonFunc // one for each PREPARE that was sent to another node
	phases      phases

	replies       chan prepareReply // has room for every holder, since a holder may reply after the attempt has ended
	verifiedAcks  []*metapb.Ack     // acknowledgements with a valid signature, by rank
	countedAcks   []*metapb.Ack     // the verified acknowledgements that come from active stores
	refusedRanks  []int             // of the holders that refused the PREPARE or failed
	holderErr     error             // the error of one holder, preferably one that is meant for the caller
	holderErrFrom dsv.NodeID        // the holder that returned holderErr
	fullHolders   []string          // holders whose disk is full
	locked        bool              // a holder has refused the write because of a lock
	resentRanks   []int             // of the holders that did not accept the PREPARE in a group, and got it again alone

	released chan struct{} // is closed when the group releases the attempt
	wake     chan struct{} // wakes the attempt's group; nil if it never had one

	step step
}

// step is how far an attempt has come.
type step uint8

const (
	stepNew        step = iota // no PREPARE was sent yet
	stepPreparing              // the PREPAREs were sent, but no COMMIT yet
	stepCommitting             // the newest COMMIT was sent to the log, and has not been applied yet
	stepRecommit               // the newest COMMIT was void because of its acknowledgements, so another is needed
)

// commitSent reports whether a COMMIT was sent to the log. From then on the transaction can take effect.
func (a *attempt) commitSent() bool { return a.step >= stepCommitting }

// run sends the PREPAREs, alone or in a group, and then waits for the outcome. It subscribes first, so that it misses
// no event: this node's applier sends one for each COMMIT of the transaction, from replica's applier.publish.
func (a *attempt) run(ctx context.Context, conf *meta.Config) (Result, error) {
	events, stop := a.r.notifier.Subscribe(a.txid)
	defer stop()
	defer func() {
		for _, abandon := range a.abandons {
			a.req.InFlight.Add(1)
			abandon(a.req.InFlight.Done)
		}
	}()
	if a.groupable(conf) {
		q := a.r.queues.queueFor(a.holders, a.shardBytes())
		defer q.leave(a)
		g := q.join(a)
		if a.req.OnJoin != nil {
			a.req.OnJoin(a.txid)
		}
		a.req.Withdraw()
		g.awaitRelease(ctx, a)
		if a.step == stepNew && ctx.Err() != nil { // A staged write would force reads of its secrets to use the log until it expires.
			return Result{Tx: a.txid}, quorumError(0, a.writeQuorum, nil, nil)
		}
	}
	if a.step == stepNew {
		a.req.Withdraw()
		a.phases.enter(phasePrepare)
		if err := a.r.prober.await(ctx, a.txid.Partition); err != nil {
			return Result{}, err
		}
		a.step = stepPreparing
		a.prepareAll()
	}
	return a.awaitOutcome(ctx, events)
}

// awaitOutcome drives an attempt from the moment that its PREPAREs are sent: it collects acknowledgements, sends the
// COMMIT, and waits until this node has applied the decision.
func (a *attempt) awaitOutcome(ctx context.Context, events <-chan replica.Event) (Result, error) {
	if hook.FailPoint(hook.AfterPrepare) {
		return a.fail(a.noQuorumError(true))
	}
	ticker := time.Tick(logCheckInterval)
	for {
		if err := a.commitIfReady(); err != nil {
			return a.fail(err)
		}
		acks, logCheck := a.replies, ticker
		if a.step == stepCommitting { // More acknowledgements matter only if the COMMIT turns out void.
			acks, logCheck = nil, nil
		}
		select {
		case m := <-acks:
			if hook.FailPoint(hook.BeforeAcks) {
				continue
			}
			a.onReply(m)
		case <-a.r.lifecycle.Stopped():
			return a.fail(errStopped)
		case e := <-events:
			switch {
			case e.Decided != nil:
				if hook.FailPoint(hook.BeforeDecision) {
					continue
				}
				return a.onDecision(e)
			case e.Digest != a.prepare.Digest: // somebody uses the txid with another PREPARE; ours can still commit
			case e.Void == meta.VoidLate, e.Void == meta.VoidEpoch:
				return Result{}, errRetry
			case e.Void == meta.VoidAcks && a.commitSent(): // a store was replaced meanwhile; others may have acknowledged
				a.step = stepRecommit
			}
		case <-logCheck:
			if !a.commitSent() && a.r.log.Unresponsive(a.txid.Partition) {
				return a.fail(replica.ErrLogUnresponsive)
			}
		case <-ctx.Done():
			if a.mayBeDuplicate(ctx) {
				return a.finishDuplicate(ctx, events)
			}
			return a.onContextDone(events)
		}
	}
}

// prepareAll sends every holder the PREPARE and its shards. A learner gets the same as the holder that it replaces.
func (a *attempt) prepareAll() {
	if hook.FailPoint(hook.BeforePrepare) {
		return
	}
	for rank := range a.holders {
		if rank == a.writeQuorum-1 && hook.FailPoint(hook.AmidPrepare) {
			break
		}
		a.prepareHolder(rank)
	}
	for rank, h := range a.learners {
		if h != "" {
			a.sendPrepare(h, rank, func(*metapb.Ack, error) {})
		}
	}
}

func (a *attempt) prepareHolder(rank int) {
	a.sendPrepare(a.holders[rank], rank, func(ack *metapb.Ack, err error) {
		a.replies <- prepareReply{rank, ack, err}
		notify(a.wake)
	})
}

func (a *attempt) onReply(m prepareReply) {
	if m.err == errResendAlone {
		a.resentRanks = append(a.resentRanks, m.rank)
		a.prepareHolder(m.rank)
		return
	}
	if m.err == nil && !a.r.shards.VerifyAck(m.ack, a.prepare.Digest) {
		m.err = dsv.E(dsv.KindUnavailable, dsv.CodeWriteQuorum, string(a.holders[m.rank])+" gave an acknowledgement that is not signed by its store")
	}
	if m.err != nil {
		a.refusedRanks = append(a.refusedRanks, m.rank)
		a.locked = a.locked || dsv.CodeOf(m.err) == dsv.CodeLocked
		if dsv.KindOf(m.err) == dsv.KindDiskFull {
			a.fullHolders = append(a.fullHolders, string(a.holders[m.rank]))
		}
		if a.holderErr == nil || peer.IsForCaller(m.err) || dsv.KindOf(a.holderErr) == dsv.KindInternal { // a connection was broken
			a.holderErr, a.holderErrFrom = m.err, a.holders[m.rank]
		}
		return
	}
	m.ack.Holder = uint32(m.rank)
	a.verifiedAcks[m.rank] = m.ack
}

// countAcks collects the acknowledgements of the holders' active stores in countedAcks. One from another store may
// count later, since this node may not have applied that store's JOIN yet.
func (a *attempt) countAcks() {
	a.countedAcks = a.countedAcks[:0]
	for rank, ack := range a.verifiedAcks {
		if ack != nil && a.r.partitions.IsActiveStore(a.txid.Partition, a.holders[rank], dsv.StoreID(ack.GetStoreId())) {
			a.countedAcks = append(a.countedAcks, ack)
		}
	}
}

// commitIfReady sends the COMMIT to the log once a write quorum of holders has acknowledged. It returns an error if
// that is no longer possible.
func (a *attempt) commitIfReady() error {
	if a.step == stepCommitting {
		return nil
	}
	a.countAcks()
	if !a.commitSent() && len(a.holders)-len(a.refusedRanks) < a.writeQuorum {
		if dsv.CodeOf(a.holderErr) == replica.ErrEpoch.Code {
			return errRetry
		}
		if a.locked {
			return errLocked
		}
		if dsv.CodeOf(a.holderErr) == replica.ErrLimits.Code {
			return errStaleLimits
		}
		return a.noQuorumError(false)
	}
	if len(a.countedAcks) < a.writeQuorum {
		return nil
	}
	if hook.FailPoint(hook.AfterAcks) {
		return a.noQuorumError(true)
	}
	if hook.FailPoint(hook.BeforeCommit) {
		a.step = stepCommitting // The COMMIT is lost on its way.
		return nil
	}
	a.phases.enter(phaseCommit)
	// Kafka's response is not awaited, since it cannot tell the outcome. Either the applier delivers the COMMIT's event
	// to awaitOutcome, or the attempt ends with an unknown outcome.
	err := a.r.appender.Append(a.txid.Partition, &metapb.Record{Body: &metapb.Record_Commit{Commit: a.buildCommit()}}, nil)
	if err != nil && !a.commitSent() {
		return replica.LogError(err)
	}
	if err == nil {
		a.step = stepCommitting
		if hook.FailPoint(hook.AfterCommit) {
			return replica.ErrLogUnresponsive
		}
	}
	return nil
}

func (a *attempt) buildCommit() *metapb.Commit {
	return &metapb.Commit{Prepare: a.prepare.Bytes, Preimage: a.preimage, Acks: a.countedAcks}
}
