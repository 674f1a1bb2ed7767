package txn

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/server/peer"
	"github.com/dsvault/dsv/internal/server/replica"
)

// silenceCheck is how often an attempt checks whether the log still answers.
const silenceCheck = 25 * time.Millisecond

type ackMsg struct {
	rank int
	ack  *metapb.Ack
	err  error
}

// attempt runs one transaction under one txid. Only the goroutine of run uses its fields, except while
// the attempt is a member of a group.
type attempt struct {
	r        *Runner
	req      *Request
	tx       dsv.TxID
	preimage []byte        // of tx; nobody may see it before COMMIT
	prepare  *meta.Prepare // what the holders and the log get
	holders  []dsv.NodeID
	heirs    []dsv.NodeID // by rank: who is to take over; their acknowledgements do not count
	need     int
	shards   [][][]byte    // by operation and rank
	giveUps  []peer.GiveUp // of the stages at other nodes
	phases   phases

	acks    chan ackMsg   // has room for each holder, since holders can answer after the end
	log     chan error    // what it said of the TICK of askLog
	acked   []*metapb.Ack // well signed ones, by rank
	good    []*metapb.Ack // those of acked that count
	refused []int         // ranks
	failed  error         // of a holder; one that the caller can use comes first
	by      dsv.NodeID    // that holder
	full    []string      // holders that have no room
	locked  bool          // a holder has refused it for a lock
	resent  []int         // ranks that did not take it in a group

	released chan struct{} // is closed when its group gives it back
	wake     chan struct{} // of its group; nil if it never had one

	step   step
	probe  probe
	logErr error // why the log did not take the TICK, if probe is probeFailed
}

// step is how far an attempt has come.
type step uint8

const (
	stepUnstaged   step = iota // no holder was asked
	stepStaging                // the holders were asked, and the log has no COMMIT
	stepCommitting             // the newest COMMIT is with the log, and has not been applied yet
	stepRecommit               // the newest COMMIT was void for its acknowledgements, so another one is due
)

// handed reports whether a COMMIT was handed to the log. From then on the transaction can take effect.
func (a *attempt) handed() bool { return a.step >= stepCommitting }

// probe is the state of the TICK with which an attempt sees whether the log answers.
type probe uint8

const (
	probeNone probe = iota
	probeSent
	probeAnswered
	probeFailed
)

func (a *attempt) run(ctx context.Context, conf *meta.Config) (Result, error) {
	events, stop := a.r.rep.Follow(a.tx)
	defer stop()
	defer func() {
		for _, giveUp := range a.giveUps {
			a.req.Sent.Add(1)
			giveUp(a.req.Sent.Done)
		}
	}()
	if a.groupable(conf) {
		q := a.r.queues.of(a.holders, a.shardBytes())
		defer q.leave(a)
		g := q.enter(a)
		a.req.Withdraw()
		g.await(ctx, a)
		if a.step == stepUnstaged && ctx.Err() != nil { // A stage would make reads of its secrets use the log until it expires.
			return Result{Tx: a.tx}, quorumError(0, a.need, nil, nil)
		}
	}
	if a.step == stepUnstaged {
		a.req.Withdraw()
		a.step = stepStaging
		a.phases.enter(phaseStage)
		if err := a.askLog(); err != nil {
			return Result{}, err
		}
		a.stageAll()
	}
	return a.await(ctx, events)
}

// await takes an attempt whose holders were asked to its end.
func (a *attempt) await(ctx context.Context, events <-chan replica.Event) (Result, error) {
	if hook.FailPoint(hook.AfterPrepare) {
		return a.giveUp(a.noQuorum(true))
	}
	watch := time.Tick(silenceCheck)
	for {
		if err := a.commitIfReady(); err != nil {
			return a.giveUp(err)
		}
		acks, tick := a.acks, watch
		if a.step == stepCommitting { // More acknowledgements matter only if the COMMIT turns out void.
			acks, tick = nil, nil
		}
		select {
		case m := <-acks:
			if hook.FailPoint(hook.BeforeAcks) {
				continue
			}
			a.onAck(m)
		case err := <-a.log:
			a.onProbe(err)
		case <-a.r.rep.Stopped():
			return a.giveUp(errStopped)
		case e := <-events:
			switch {
			case e.Decided != nil:
				if hook.FailPoint(hook.BeforeDecision) {
					continue
				}
				return a.settle(e)
			case e.Digest != a.prepare.Digest: // somebody uses the txid with another PREPARE; ours can still commit
			case e.Void == meta.VoidLate, e.Void == meta.VoidEpoch:
				return Result{}, errAgain
			case e.Void == meta.VoidAcks && a.handed(): // a store was replaced meanwhile; others may have acknowledged
				a.step = stepRecommit
			}
		case <-tick:
			if !a.handed() && a.r.rep.Log().Silent(a.tx.Partition) {
				return a.giveUp(replica.ErrLogSilent)
			}
		case <-ctx.Done():
			if a.mayBeDuplicate(ctx) {
				return a.finishDuplicate(ctx, events)
			}
			return a.deadline(events)
		}
	}
}

// askLog asks for a TICK if the log may be failing. COMMIT then waits until the log has
// answered: once it is handed over, nobody can say any more that nothing took effect.
func (a *attempt) askLog() error {
	if a.probe != probeNone || a.r.rep.Log().Good() {
		return nil
	}
	a.probe = probeSent
	log := a.log // the prober keeps the function for as long as the log is away, and a has the caller's key
	if err := a.r.prober.ask(a.tx.Partition, func(err error) { log <- err }); err != nil {
		return replica.LogError(err)
	}
	return nil
}

func (a *attempt) onProbe(err error) {
	a.probe = probeAnswered
	if err != nil {
		a.probe = probeFailed
		a.logErr = err
	}
}

// stageAll sends every holder its part. An heir gets the same as the holder.
func (a *attempt) stageAll() {
	if hook.FailPoint(hook.BeforePrepare) {
		return
	}
	for rank := range a.holders {
		if rank == a.need-1 && hook.FailPoint(hook.AmidPrepare) {
			break
		}
		a.stageAtHolder(rank)
	}
	for rank, h := range a.heirs {
		if h != "" {
			a.stage(h, rank, func(*metapb.Ack, error) {})
		}
	}
}

func (a *attempt) stageAtHolder(rank int) {
	a.stage(a.holders[rank], rank, func(ack *metapb.Ack, err error) {
		a.acks <- ackMsg{rank, ack, err}
		notify(a.wake)
	})
}

func (a *attempt) onAck(m ackMsg) {
	if m.err == errAlone {
		a.resent = append(a.resent, m.rank)
		a.stageAtHolder(m.rank)
		return
	}
	if m.err == nil && !a.r.rep.Shards().Acknowledged(m.ack, a.prepare.Digest) {
		m.err = dsv.E(dsv.KindUnavailable, dsv.CodeWriteQuorum, string(a.holders[m.rank])+" gave an acknowledgement that is not signed by its store")
	}
	if m.err != nil {
		a.refused = append(a.refused, m.rank)
		a.locked = a.locked || dsv.CodeOf(m.err) == dsv.CodeLocked
		if dsv.KindOf(m.err) == dsv.KindDiskFull {
			a.full = append(a.full, string(a.holders[m.rank]))
		}
		if a.failed == nil || peer.ForCaller(m.err) || dsv.KindOf(a.failed) == dsv.KindInternal { // a connection was broken
			a.failed, a.by = m.err, a.holders[m.rank]
		}
		return
	}
	m.ack.Holder = uint32(m.rank)
	a.acked[m.rank] = m.ack
}

// countAcks counts the acknowledgements of holders' current stores. An acknowledgement of another
// store may count later, if this node has not read its JOIN yet.
func (a *attempt) countAcks() {
	a.good = a.good[:0]
	for rank, ack := range a.acked {
		if ack != nil && a.r.rep.CurrentStore(a.tx.Partition, a.holders[rank], dsv.StoreID(ack.GetStoreId())) {
			a.good = append(a.good, ack)
		}
	}
}

// commitIfReady hands COMMIT to the log once enough holders have acknowledged. It returns an
// error if that is no longer possible.
func (a *attempt) commitIfReady() error {
	if a.step == stepCommitting {
		return nil
	}
	if a.probe == probeFailed && !a.handed() {
		return replica.LogError(a.logErr)
	}
	a.countAcks()
	if !a.handed() && len(a.holders)-len(a.refused) < a.need {
		if dsv.CodeOf(a.failed) == replica.ErrEpoch.Code {
			return errAgain
		}
		if a.locked {
			return errLocked
		}
		if dsv.CodeOf(a.failed) == replica.ErrLimits.Code {
			return errLimits
		}
		return a.noQuorum(false)
	}
	if len(a.good) < a.need {
		return nil
	}
	if hook.FailPoint(hook.AfterAcks) {
		return a.noQuorum(true)
	}
	if a.probe != probeAnswered && !a.r.rep.Log().Good() {
		return a.askLog()
	}
	if hook.FailPoint(hook.BeforeCommit) {
		a.step = stepCommitting // The COMMIT is lost on its way.
		return nil
	}
	a.phases.enter(phaseCommit)
	err := a.r.rep.Append(a.tx.Partition, &metapb.Record{Body: &metapb.Record_Commit{Commit: a.commit()}}, nil)
	if err != nil && !a.handed() {
		return replica.LogError(err)
	}
	if err == nil {
		a.step = stepCommitting
		if hook.FailPoint(hook.AfterCommit) {
			return replica.ErrLogSilent
		}
	}
	return nil
}

func (a *attempt) commit() *metapb.Commit {
	return &metapb.Commit{Prepare: a.prepare.Bytes, Preimage: a.preimage, Acks: a.good}
}
