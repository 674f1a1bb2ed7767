package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// digestEvery is the distance of the offsets at which nodes that are far apart compare their
	// state digests. As many of the newest digests are kept for nodes that are near.
	digestEvery = 256
	// keepDigests is how many digests of a partition are remembered, so that a node that
	// is behind can still be compared.
	keepDigests = 16
	// logEvery is after how many attempts the reason why no record is applied is logged
	// again.
	logEvery = 60
)

// applyLoop reads the log and applies it, many records in one store transaction. It does
// not wait for the disk. After a crash of the machine the store can have an earlier
// position, and the records from there are read from the log again.
func (r *Replica) applyLoop(ctx context.Context) {
	f := &feed{r: r}
	for ctx.Err() == nil {
		records, err := f.next(ctx)
		began := time.Now()
		if err == nil {
			if err = r.applySome(ctx, records); err != nil {
				err = fmt.Errorf("apply: %w", err)
			} else if last := records[len(records)-1]; last.m.GetMark() != nil && last.Partition != commitlog.Control {
				err = r.marked(ctx, last)
			}
		}
		if err != nil {
			if ctx.Err() == nil {
				r.fail(err)
			}
			return
		}
		end := time.Now()
		f.pauseUntil = end.Add(min(end.Sub(began), maxPause))
	}
}

// applySome applies records in one transaction, or in several if one is too big or takes
// too long, or up to a record that this version does not understand.
func (r *Replica) applySome(ctx context.Context, records []entry) error {
	err := r.applyWithRetry(ctx, records)
	if len(records) > 1 && (errors.Is(err, store.ErrTxnTooBig) || errors.Is(err, store.ErrExpired) || errors.Is(err, meta.ErrTooOld)) {
		half := len(records) / 2
		if err := r.applySome(ctx, records[:half]); err != nil {
			return err
		}
		return r.applySome(ctx, records[half:])
	}
	return err
}

// applyWithRetry tries again every second while the disk is full, or if the transaction of a
// single record has expired because the process was stopped for a while. It never gets past a
// record that only a later version understands.
func (r *Replica) applyWithRetry(ctx context.Context, records []entry) error {
	for tries := 0; ; tries++ {
		err := r.applyLatched(ctx, records)
		if !errors.Is(err, store.ErrDiskFull) && (len(records) > 1 || !errors.Is(err, store.ErrExpired) && !errors.Is(err, meta.ErrTooOld)) {
			if r.stuck.Swap(nil) != nil && err == nil {
				r.cfg.Logger.Info("the log is applied again")
			}
			return err
		}
		r.stuck.Store(&err)
		if tries%logEvery == 0 {
			r.cfg.Logger.Error("the log is not applied for now; this node tries again every second", "err", err)
		}
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// hangs returns an error while the disk does.
func (r *Replica) hangs() error {
	if r.cfg.Hangs == nil || !r.cfg.Hangs() {
		return nil
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("the disk of %s hangs, or is far too slow; use another node", r.cfg.Node))
}

// HangsAlone reports whether the disk hangs while k others take writes. So it is not true of all nodes at once.
func (r *Replica) HangsAlone() bool {
	return r.hangs() != nil && cmp.Or(r.behind.Load(), &behind{}).alone
}

// Stuck returns why this node applies no records for now, nil if it does. It tries again
// by itself. Until then it can answer reads from what it has applied. It refuses all that
// needs newer records: it would not learn the outcome of a write, for example. Another node
// can do that, so the error is KindUnavailable, and clients try the next node.
func (r *Replica) Stuck() error {
	err := r.stuck.Load()
	switch {
	case err == nil:
		return r.hangs()
	case errors.Is(*err, store.ErrGone):
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("the store of %s was deleted or moved, so it cannot follow the log; use another node", r.cfg.Node))
	case errors.Is(*err, store.ErrDiskFull):
		return r.errFull()
	case errors.Is(*err, meta.ErrTooOld):
		return dsv.AsError(*err)
	}
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second, Err: *err,
		Detail: "this node cannot follow the log for now; use another node"}
}

// Room returns an error if the disk fills up: this node may soon not learn the outcome of a
// write that it begins.
func (r *Replica) Room() error {
	if err := r.Stuck(); err != nil || r.cfg.Room == nil || r.cfg.Room() {
		return err
	}
	return r.errFull()
}

func (r *Replica) errFull() error {
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeDiskFull, RetryAfter: time.Second,
		Detail: fmt.Sprintf("the disk of %s is full: use another node, or make room", r.cfg.Node)}
}

func (r *Replica) applyLatched(ctx context.Context, records []entry) error {
	var latched []dsv.TxID
	for _, rec := range records {
		if rec.commit != nil && !slices.Contains(latched, rec.commit.Tx) {
			latched = append(latched, rec.commit.Tx)
		}
	}
	defer r.latch.lock(latched...)()
	out, err := r.applyTxn(ctx, records)
	if err != nil {
		return err
	}
	r.publish(out)
	return out.fatal
}

// entry is a record of the log and what it says.
type entry struct {
	commitlog.Record
	m      *metapb.Record // nil: it cannot be read
	commit *meta.Commit
}

func (r *Replica) decode(rec commitlog.Record) entry {
	e := entry{Record: rec, m: meta.Decode(rec.Body)} // a record that cannot be read is void
	if c := e.m.GetCommit(); c != nil && rec.Partition != commitlog.Control {
		e.commit = meta.ReadCommit(c, r.cfg.Quorum.N, r.roots.signed)
	}
	return e
}

// applied collects what one store transaction changes. publish makes it visible after
// the commit.
type applied struct {
	confs    map[dsv.Partition]meta.Config
	heads    []meta.Head     // after each record
	joins    []dsv.Partition // where the stores in force may have changed
	walks    []dsv.Partition // where this node has got a rank
	unstaged []dsv.TxID      // whose row is removed
	freed    []*state.Staged // whose shards are removed or kept for good
	events   []Event
	settings bool
	granted  []auth.Grant
	revoked  []string // token ids
	revision uint64   // of the settings, 0 if it is the one before
	clearing bool     // versions are destroyed whose shards are still here
	delta    deltas
	fatal    error
}

// deltas are changes of the counters in Stats.
type deltas struct{ shards, holes, staged, damaged int64 }

func (r *Replica) applyTxn(ctx context.Context, records []entry) (*applied, error) {
	tx, err := r.cfg.Store.Begin(ctx, store.ReadWriteReserve)
	if err != nil {
		return nil, err
	}
	defer func() { _ = tx.Abort() }()
	out := &applied{confs: map[dsv.Partition]meta.Config{}}
	run := meta.NewRun(tx)
	newest := map[dsv.Partition]commitlog.Record{}
	for _, rec := range records {
		if r.part(rec.Partition).diverged.Load() != nil || r.ended(rec.Partition, out.confs) {
			continue
		}
		newest[rec.Partition] = rec.Record
		if rec.Partition == commitlog.Control {
			err = r.applySetting(tx, rec.Record, rec.m, out)
		} else {
			err = r.applyRecord(tx, run, rec, out)
		}
		if err != nil {
			return nil, fmt.Errorf("partition %d offset %d: %w", rec.Partition, rec.Offset, err)
		}
	}
	if err := run.Flush(); err != nil {
		return nil, err
	}
	commit := tx.CommitNoSync
	if out.settings {
		commit = tx.Commit // a node that starts without the log must know what was revoked
	}
	for p, rec := range newest {
		topic := r.cfg.Log.TopicID(p)
		row := append(binary.BigEndian.AppendUint32(nil, uint32(rec.Epoch)), topic[:]...)
		if err := tx.Put(state.EpochKey(p), row); err != nil {
			return nil, err
		}
	}
	if err := commit(); err != nil {
		return nil, err
	}
	return out, nil
}

// Cursors returns where to continue reading each partition.
func (r *Replica) Cursors() (map[dsv.Partition]commitlog.Cursor, error) {
	from := map[dsv.Partition]commitlog.Cursor{}
	err := r.View(func(tx store.Txn) error {
		for _, p := range r.all() {
			c := commitlog.Cursor{Next: p.headNow().Offset + 1, Time: p.headNow().At, Epoch: -1}
			row, err := store.Value(tx, state.EpochKey(p.id))
			if err != nil {
				return err
			}
			if len(row) == 20 { // else the state came from a checkpoint
				c.Epoch = int32(binary.BigEndian.Uint32(row))
				copy(c.TopicID[:], row[4:])
			}
			from[p.id] = c
		}
		return nil
	})
	return from, err
}

func (r *Replica) applyRecord(tx store.Txn, run *meta.Run, rec entry, out *applied) error {
	eff, err := run.Apply(meta.Input{
		Partition: rec.Partition, Offset: rec.Offset, AppendTime: rec.AppendTime, Record: rec.m, Commit: rec.commit,
	})
	if err != nil {
		return err
	}
	pos := dsv.Position{Partition: rec.Partition, Offset: rec.Offset}
	if d := eff.Decided; d != nil {
		if err := r.decide(tx, d, rec.commit.Msg.GetOps(), out); err != nil {
			return err
		}
		out.events = append(out.events, Event{Tx: d.Tx, Decided: d, Position: pos})
	} else if rec.commit != nil {
		out.events = append(out.events, Event{Tx: rec.commit.Tx, Void: eff.Void, Digest: rec.commit.Digest, Position: pos})
	}
	if tick := rec.m.GetTick(); tick != nil {
		r.part(rec.Partition).barNonce.CompareAndSwap(tick.GetNonce(), 0)
	}
	if eff.Config != nil {
		if err := r.configured(tx, rec, eff, out); err != nil {
			return err
		}
	}
	if j := eff.Join; j != nil {
		out.joins = append(out.joins, rec.Partition)
		if j.Node != r.cfg.Node && eff.Head.OwnersChangedAt == rec.Offset && r.part(rec.Partition).complete.Load() {
			r.cfg.Logger.Warn("a member has a new data directory: if nobody has replaced its disk, its folder was stolen", "member", j.Node, "partition", rec.Partition)
		}
		if j.Node == r.cfg.Node && j.Replaces == r.keys.ID {
			r.part(rec.Partition).replaced.Store(true) // joinLoop may still run
			if err := tx.Put(state.SeedsKey(), nil); err != nil {
				return err
			}
			out.fatal = fmt.Errorf("store %s of this node was replaced by %s: another process runs as %s, or has run with another data directory. If that was you, and it is off, start this node again", r.keys.ID, j.StoreID, j.Node)
		}
	}
	out.heads = append(out.heads, eff.Head)
	return state.KeepInTail(tx, rec.Record, eff.Void != "")
}

// publish updates the state in memory and informs those who wait, after the commit.
func (r *Replica) publish(out *applied) {
	for _, t := range out.unstaged {
		r.part(t.Partition).index.remove(t)
	}
	if out.clearing {
		r.clearing.Store(true)
	}
	r.stats.shards.Add(out.delta.shards)
	r.stats.holes.Add(out.delta.holes)
	r.stats.staged.Add(out.delta.staged)
	r.stats.damaged.Add(out.delta.damaged)
	for _, st := range out.freed {
		r.stats.stagedBytes.Release(st.Coordinator, int64(st.Bytes))
	}
	for _, p := range out.walks {
		r.part(p).walk.Store(true)
	}
	if out.revision > 0 {
		r.book.Store(r.Tokens().With(out.revision, out.granted, out.revoked))
	}
	for _, p := range out.joins {
		err := store.ErrExpired
		for errors.Is(err, store.ErrExpired) { // again if the process was stopped meanwhile
			err = r.View(func(tx store.Txn) error { return r.loadStores(tx, p) })
		}
		out.fatal = cmp.Or(err, out.fatal)
	}
	// Publish the stores, then CONFIG, then the head: learnOwners reads them in reverse order.
	for p, c := range out.confs {
		r.part(p).conf.Store(&c)
	}
	if len(out.confs) > 0 {
		r.tellMembers()
	}
	for _, e := range out.events { // before the heads: whoever has seen one may ask Touched
		if e.Decided != nil && e.Decided.Status.State == meta.TxCommitted {
			r.noteChanges(e)
			r.touched(e.Decided.NS).Store(e.Position.Offset)
		}
	}
	for _, h := range out.heads {
		p := r.part(h.Partition)
		p.setHead(h)
		if h.OwnersChangedAt > p.ownersConfirmedAt.Load() {
			select {
			case r.ownersChanged <- struct{}{}:
			default:
			}
		}
	}
	r.wait.publish(out.events)
	if len(out.confs) > 0 {
		r.leaveEnded()
	}
}
