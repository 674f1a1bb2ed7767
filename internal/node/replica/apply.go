package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// retriesPerLogLine is how many retries lie between two log lines about a blocked applier.
const retriesPerLogLine = 60

// applier reads the log, applies its records to the store, and publishes their effects to the other parts. It is the
// goroutine around the state machines: meta.Applier and control.Apply decide what a record means.
//
// A batch goes from run through applyBatch, applySplitting (halves it if needed), applyWithRetry (waits for disk space)
// and applyLatched (keeps Prepare out) to applyInStoreTxn, which writes it. publish then wakes those who wait.
type applier struct {
	*env
	db            *Database
	partitions    *Partitions
	identity      *StoreIdentity
	shards        *Shards
	holderChanges *holderTracker
	notifier      *Notifier
	recent        *RecentRecords
	puller        *puller

	fail      func(error)
	onBarrier func(p dsv.Partition, nonce uint64) // Appender.barrierApplied; is called inside the transaction
	onMark    func(context.Context, entry) error  // checkpointer.markApplied; runs before any later record is applied
	onConfig  func(meta.Config)                   // Config.OnConfig; may be nil

	announced uint64                // the epoch that onConfig was last called with
	blocked   atomic.Pointer[error] // why no record is applied for now, or nil
}

// entry is a log record with its decoded body.
type entry struct {
	commitlog.Record
	body    *metapb.Record // nil if the record cannot be decoded, which makes it void
	commits []*meta.Commit // of a COMMIT or a GROUP
	pulled  bool           // it comes from other members, and not from Kafka
}

// batchEffects collects what one store transaction changes. publish makes it visible after the commit.
type batchEffects struct {
	shards   shardChanges
	confs    map[dsv.Partition]meta.Config
	records  []commitlog.Record
	heads    []meta.Head     // after each record
	joins    []dsv.Partition // where the active stores may have changed
	newRanks []dsv.Partition // where this node has become a holder or a learner
	events   []Event
	fatal    error // stops the replica once the rest is published

	settings bool // the settings have changed
}

// run applies the log until ctx ends or the replica fails. It does not wait for the disk, except after a setting. So
// after a crash of the machine the store can have an earlier offset, and the log is read again from there.
func (a *applier) run(ctx context.Context) {
	f := &feed{log: a.log, puller: a.puller, demand: &a.partitions.demand, decode: a.decode, onDiverged: a.stopDiverged}
	for ctx.Err() == nil {
		records, err := f.next(ctx)
		began := time.Now()
		if err == nil {
			err = a.applyBatch(ctx, records)
		}
		if err != nil {
			if ctx.Err() == nil {
				a.fail(err)
			}
			return
		}
		f.applied(began)
	}
}

// decode also verifies the signatures in a COMMIT, so that the store transaction does not wait for that.
func (a *applier) decode(rec commitlog.Record) entry {
	e := entry{Record: rec, body: meta.Decode(rec.Body)}
	if e.body != nil && rec.Partition != commitlog.Control {
		e.commits = meta.DecodeCommits(e.body, a.quorum.N, a.shards.roots.verify, a.shards.prepares.read)
	}
	return e
}

// stopDiverged stops a partition whose log does not continue what this node has applied.
func (a *applier) stopDiverged(d commitlog.Divergence) {
	p := a.partitions.get(d.Partition)
	stop := state.Stop{Reason: state.RecordsLost, Detail: d.Reason}
	if d.Begin > max(p.currentHead().Offset+1, a.log.FirstOffset()) {
		stop = stopTrimmed
	}
	p.stop.Store(&stop)
	a.partitions.leaveIfClosed()
	a.logger.Error("the log no longer matches what this node has applied; the partition stops",
		"partition", d.Partition, "reason", d.Reason)
}

func (a *applier) applyBatch(ctx context.Context, records []entry) error {
	if err := a.applySplitting(ctx, records); err != nil {
		return fmt.Errorf("apply: %w", err)
	}
	last := records[len(records)-1]
	if last.body.GetMark() != nil && last.Partition != commitlog.Control {
		return a.onMark(ctx, last)
	}
	return nil
}

// applySplitting applies records in one transaction. It splits them in halves if that transaction is too big, takes too
// long, or has a record that this release does not understand.
func (a *applier) applySplitting(ctx context.Context, records []entry) error {
	err := a.applyWithRetry(ctx, records)
	fewerMayPass := errors.Is(err, store.ErrTxnTooBig) || errors.Is(err, store.ErrExpired) || errors.Is(err, meta.ErrTooOld)
	if len(records) <= 1 || !fewerMayPass {
		return err
	}
	half := len(records) / 2
	if err := a.applySplitting(ctx, records[:half]); err != nil {
		return err
	}
	return a.applySplitting(ctx, records[half:])
}

// applyWithRetry tries again every second while the disk is full, or if the transaction of a single record has expired
// because the process was paused. It never gets past a record that only a later release understands.
func (a *applier) applyWithRetry(ctx context.Context, records []entry) error {
	hasSetting := slices.ContainsFunc(records, func(rec entry) bool { return rec.body.GetSetting() != nil })
	for tries := 0; ; tries++ {
		if hasSetting {
			a.db.makeRoomToRevoke()
		}
		err := a.applyLatched(ctx, records)
		blocksAlone := errors.Is(err, store.ErrExpired) || errors.Is(err, meta.ErrTooOld)
		retry := errors.Is(err, store.ErrDiskFull) || len(records) <= 1 && blocksAlone
		if !retry {
			wasBlocked := a.blocked.Swap(nil) != nil
			if wasBlocked && err == nil {
				a.logger.Info("the log is applied again")
			}
			return err
		}
		a.blocked.Store(&err)
		if tries%retriesPerLogLine == 0 {
			a.logger.Error("the log is not applied for now; this node tries again every second", "err", err)
		}
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// isBlocked reports whether the applier is waiting to try a record again.
func (a *applier) isBlocked() bool { return a.blocked.Load() != nil }

// detectBlocked reports why no record is applied for now. Another node can serve the request, so each cause is of
// KindUnavailable, on which clients try the next node.
func (a *applier) detectBlocked() *health.Finding {
	blocked := a.blocked.Load()
	if blocked == nil {
		return nil
	}
	switch err := *blocked; {
	case errors.Is(err, store.ErrGone):
		return health.StoreGone.Because(dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
			fmt.Sprintf("the store of %s was deleted or moved, so it cannot follow the log; use another node", a.node)))
	case errors.Is(err, store.ErrDiskFull):
		return health.DiskFull.Because(errDiskFull(a.node))
	case errors.Is(err, meta.ErrTooOld):
		return health.VersionTooOld.Because(dsv.AsError(err))
	default:
		refusal := retryLater("this node cannot follow the log for now; use another node")
		refusal.Err = err
		return health.ApplyRetrying.Because(refusal)
	}
}

// applyLatched applies and publishes records while it holds the latches of the transactions that they commit.
func (a *applier) applyLatched(ctx context.Context, records []entry) error {
	var latched []dsv.TxID
	seen := map[dsv.TxID]bool{}
	for _, rec := range records {
		for _, c := range rec.commits {
			if !seen[c.Tx] {
				seen[c.Tx] = true
				latched = append(latched, c.Tx)
			}
		}
	}
	// The latches keep a PREPARE from being staged beside its decision, where it would stay although it is decided (I6).
	defer a.shards.latch.lock(latched...)()
	out, err := a.applyInStoreTxn(ctx, records)
	if err != nil {
		return err
	}
	if len(out.events) > 0 && hook.FailPoint(hook.AfterApply) {
		return hook.ErrDropped
	}
	a.publish(out)
	return out.fatal
}

// applyInStoreTxn applies records, and stores their offsets, in one store transaction.
func (a *applier) applyInStoreTxn(ctx context.Context, records []entry) (*batchEffects, error) {
	tx, err := a.db.store.Begin(ctx, store.ReadWriteReserve)
	if err != nil {
		return nil, err
	}
	tx = hook.WrapApplyTxn(tx)
	defer func() { _ = tx.Abort() }()
	out := &batchEffects{confs: map[dsv.Partition]meta.Config{}}
	machines := meta.NewApplier(tx)
	newest := map[dsv.Partition]entry{}
	for _, rec := range records {
		if a.partitions.get(rec.Partition).stopped() || a.logClosed(rec.Partition, out) {
			continue
		}
		newest[rec.Partition] = rec
		out.records = append(out.records, rec.Record)
		hook.BeforeRecord(tx, a.log.Scope, rec.Record)
		if rec.Partition == commitlog.Control {
			err = a.applyControlRecord(tx, rec, out)
		} else {
			err = a.applyDataRecord(tx, machines, rec, out)
		}
		if err != nil {
			return nil, fmt.Errorf("partition %d offset %d: %w", rec.Partition, rec.Offset, err)
		}
	}
	if err := out.shards.edits.save(tx); err != nil {
		return nil, err
	}
	// This writes the new offsets into the transaction that has the effects. So a crash neither skips a record nor
	// applies one twice (I1).
	if err := machines.Flush(); err != nil {
		return nil, err
	}
	commit := tx.CommitNoSync
	if out.settings {
		// This waits for the disk, because a node that starts without the log must know what was revoked.
		commit = func() error { return a.partitions.cache.Commit(ctx, tx) }
	}
	for _, rec := range newest {
		if err := a.putLeaderEpoch(tx, rec); err != nil {
			return nil, err
		}
	}
	if len(out.events) > 0 && hook.FailPoint(hook.BeforeApply) {
		return nil, store.ErrExpired
	}
	if err := commit(); err != nil {
		return nil, err
	}
	return out, nil
}

// logClosed is like Partitions.LogClosed, but also considers the CONFIGs in out, which are not published yet.
func (a *applier) logClosed(p dsv.Partition, out *batchEffects) bool {
	if conf, ok := out.confs[p]; ok {
		return a.partitions.closesLog(&conf)
	}
	return a.partitions.LogClosed(p)
}

// leaderEpochRowSize is the size of the row under state.LeaderEpochKey: a leader epoch and a topic id.
const leaderEpochRowSize = 4 + 16

// putLeaderEpoch stores Kafka's leader epoch, which is unrelated to the epoch of a CONFIG, and the topic of a
// partition's newest record. A pulled record keeps the stored topic, because Kafka may not have reported the topic's id
// yet, or may have a new topic of that name.
func (a *applier) putLeaderEpoch(tx store.Txn, rec entry) error {
	key := state.LeaderEpochKey(rec.Partition)
	stored, err := store.Value(tx, key)
	if err != nil {
		return err
	}
	row := make([]byte, leaderEpochRowSize)
	if rec.pulled {
		copy(row, stored)
	} else {
		topic := a.log.TopicID(rec.Partition)
		copy(row[4:], topic[:])
	}
	binary.BigEndian.PutUint32(row, uint32(rec.Epoch))
	if bytes.Equal(row, stored) {
		return nil
	}
	return tx.Put(key, row)
}

// Cursors returns where to continue reading each partition.
func (r *Replica) Cursors() (map[dsv.Partition]commitlog.Cursor, error) {
	from := map[dsv.Partition]commitlog.Cursor{}
	err := r.Database.View(func(tx store.Txn) error {
		for _, p := range r.Partitions.all {
			head := p.currentHead()
			c := commitlog.Cursor{Next: head.Offset + 1, Time: head.AppendTime, Epoch: -1}
			row, err := store.Value(tx, state.LeaderEpochKey(p.id))
			if err != nil {
				return err
			}
			if len(row) == leaderEpochRowSize { // There is no row if the partition was installed from a checkpoint.
				c.Epoch = int32(binary.BigEndian.Uint32(row))
				copy(c.TopicID[:], row[4:])
			}
			from[p.id] = c
		}
		return nil
	})
	return from, err
}

// applyControlRecord applies one record of the control topic.
func (a *applier) applyControlRecord(tx store.Txn, rec entry, out *batchEffects) error {
	setting, err := control.Apply(tx, a.log.Scope, rec.Record, rec.body)
	if err != nil {
		return err
	}
	if barrier := rec.body.GetBarrier(); barrier != nil {
		a.onBarrier(rec.Partition, barrier.GetNonce())
	}
	if setting.Config != nil {
		out.confs[commitlog.Control] = *setting.Config
	}
	out.heads = append(out.heads, setting.Head)
	out.settings = out.settings || setting.Changed
	hook.AfterRecord(tx, rec.Record, meta.Effects{Head: setting.Head})
	return nil
}

// applyDataRecord applies one record of the log topic, which has the secrets. The state machine changes the metadata,
// and this node then changes its own rows to match, in the same store transaction.
func (a *applier) applyDataRecord(tx store.Txn, machines *meta.Applier, rec entry, out *batchEffects) error {
	eff, err := machines.Apply(meta.Input{
		Partition:  rec.Partition,
		Offset:     rec.Offset,
		AppendTime: rec.AppendTime,
		Record:     rec.body,
		Commits:    rec.commits,
	})
	if err != nil {
		return err
	}
	if err := a.handleCommits(tx, rec, &eff, out); err != nil {
		return err
	}
	if barrier := rec.body.GetBarrier(); barrier != nil {
		a.onBarrier(rec.Partition, barrier.GetNonce())
	}
	if eff.Config != nil {
		if err := a.handleConfig(tx, rec, eff, out); err != nil {
			return err
		}
	}
	if eff.Join != nil {
		if err := a.handleJoin(tx, rec, eff, out); err != nil {
			return err
		}
	}
	out.heads = append(out.heads, eff.Head)
	err = state.KeepInTail(tx, rec.Record, eff.Void != "") // The tail is the store's copy of the newest records.
	hook.AfterRecord(tx, rec.Record, eff)
	return err
}

// handleCommits acts on the result of each COMMIT in a record.
func (a *applier) handleCommits(tx store.Txn, rec entry, eff *meta.Effects, out *batchEffects) error {
	pos := dsv.Position{Partition: rec.Partition, Offset: rec.Offset}
	budget := hook.Override(hook.ClearBatch, clearBatchSize)
	for i, c := range rec.commits {
		if i == 1 && hook.FailPoint(hook.GroupAmidApply) {
			return store.ErrExpired
		}
		result := eff.ResultOf(i)
		if result.Decided != nil {
			if err := a.shards.applyDecision(tx, result.Decided, &budget, &out.shards); err != nil {
				return err
			}
		}
		event := Event{Tx: c.Tx, Decided: result.Decided, Void: result.Void, Digest: c.Digest, Position: pos}
		out.events = append(out.events, event)
	}
	return nil
}

// handleConfig acts on a CONFIG that has taken effect in a partition.
func (a *applier) handleConfig(tx store.Txn, rec entry, eff meta.Effects, out *batchEffects) error {
	p, conf := rec.Partition, *eff.Config
	if err := a.partitions.checkConfig(conf); err != nil {
		return err
	}
	// An old CONFIG may name an old member key. So a mismatch stops the replica only if the key changes after this node
	// has caught up with the log.
	mismatch := a.identity.checkMemberKey(conf)
	if mismatch != nil && a.partitions.get(p).caughtUp.Load() && conf.Epoch >= a.partitions.Config().Epoch {
		out.fatal = mismatch
	}
	out.confs[p] = conf
	out.joins = append(out.joins, p)

	// A partition that had no CONFIG has no versions, so no shards can be missing there.
	gotRank := eff.PreviousConfig.Epoch > 0 && eff.PreviousConfig.Rank(p, a.node) < 0 && conf.Rank(p, a.node) >= 0
	if gotRank {
		out.newRanks = append(out.newRanks, p)
		if err := tx.Put(state.NewRankKey(p), nil); err != nil {
			return err
		}
	}
	return control.NoteConfig(tx, conf.Epoch, rec.body.GetConfig())
}

// handleJoin acts on a JOIN that has taken effect.
func (a *applier) handleJoin(tx store.Txn, rec entry, eff meta.Effects, out *batchEffects) error {
	join := eff.Join
	out.joins = append(out.joins, rec.Partition)
	if join.Node != a.node {
		if eff.Head.HoldersChangedAt == rec.Offset && a.partitions.get(rec.Partition).caughtUp.Load() {
			a.logger.Warn("a member has a new data directory: if nobody has replaced its disk, its folder was stolen",
				"member", join.Node, "partition", rec.Partition)
		}
		return nil
	}
	if join.Replaces != a.identity.ID() {
		return nil
	}
	if err := a.identity.retire(tx, rec.Partition); err != nil {
		return err
	}
	out.fatal = health.StoreReplaced.Newf("store %s of this node was replaced by %s: another process runs as %s, or has run. "+
		"If that process was yours and has stopped, start this node again", a.identity.ID(), join.StoreID, join.Node)
	return nil
}

// publish updates the state in memory after the store transaction has committed, and wakes those who wait: reads
// through setHead, and the gateway's writes through the notifier.
func (a *applier) publish(out *batchEffects) {
	a.shards.publish(&out.shards)
	for _, p := range out.newRanks {
		a.partitions.get(p).newRank.Store(true)
	}

	// The stores come first, then the CONFIGs, then the heads. holderTracker.poll reads them in reverse order.
	for _, p := range out.joins {
		out.fatal = cmp.Or(a.reloadStores(p), out.fatal)
	}
	for p, c := range out.confs {
		a.partitions.get(p).conf.Store(&c)
	}
	if len(out.confs) > 0 {
		a.announceConfig()
	}
	a.notifier.noteCommits(out.events) // This comes first, because a caller that has seen a head may call LastChange.
	for _, h := range out.heads {
		a.partitions.get(h.Partition).setHead(h)
		a.holderChanges.headApplied(h)
	}

	a.notifier.deliver(out.events)
	a.recent.add(out.records, out.heads)
	if len(out.confs) > 0 {
		a.partitions.leaveIfClosed()
	}
}

// reloadStores reads the active stores of a partition into memory. It retries if the transaction expires because the
// process was paused.
func (a *applier) reloadStores(p dsv.Partition) error {
	for {
		err := a.db.View(func(tx store.Txn) error { return a.identity.loadStores(tx, p) })
		if !errors.Is(err, store.ErrExpired) {
			return err
		}
	}
}

// announceConfig calls onConfig if there is a newer CONFIG than at its last call.
func (a *applier) announceConfig() {
	conf := a.partitions.Config()
	if a.onConfig != nil && conf.Epoch > a.announced {
		a.announced = conf.Epoch
		a.onConfig(conf)
	}
}
