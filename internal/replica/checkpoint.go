package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Members keep the log short. One asks for a checkpoint with a MARK. Each confirms the sum of its state at
// the MARK, and the member that asked writes the pieces into the log (see package meta). Once the
// checkpoint is older than KeepLog, they delete the records before the MARK and make the next checkpoint.
// Each goes by its own clock: by a broker's that jumps, records would go at once, or never.

const (
	// trimEvery is the longest pause between two looks at the partitions.
	trimEvery = time.Minute
	// minNewRecords is how many new records it takes to justify a checkpoint.
	minNewRecords = 100
	// markAgain is how long a checkpoint may stall before it is given up because its writer is away.
	markAgain = 5 * time.Minute
	// pieceRest is the pause after a piece, as a multiple of the time that the piece took.
	pieceRest = 4
)

// trimLoop trims the log, and makes one checkpoint at a time.
func (r *Replica) trimLoop(ctx context.Context) {
	if r.cfg.KeepLog == 0 {
		return
	}
	for wait := time.Second; sleep.For(ctx, wait); wait = min(max(r.cfg.KeepLog/4, time.Second), trimEvery) {
		marked := false
		for _, p := range r.parts {
			if !p.complete.Load() || !r.joined(p.id) || p.diverged.Load() != nil || r.Stuck() != nil || r.cfg.Log.Silent(p.id) {
				continue
			}
			row, err := r.checkpoint(p.id)
			old := false
			if err == nil {
				old, err = r.old(ctx, p.id, row)
			}
			if err == nil {
				err = r.trim(ctx, p, row, old)
			}
			if err == nil && !marked && r.witness(p.id) && r.markDue(p, row, old) {
				marked = true
				err = r.Append(p.id, &metapb.Record{Body: &metapb.Record_Mark{Mark: meta.NewMark(r.cfg.ClusterID, p.id, r.cfg.Node, cmp.Or(row.GetMark(), -1), r.member)}}, nil)
			}
			if err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("the log could not be trimmed; this node tries again", "partition", p.id, "err", err)
			}
		}
	}
}

func (r *Replica) checkpoint(p dsv.Partition) (*metapb.CheckpointRow, error) {
	return Read(r, func(tx store.Txn) (*metapb.CheckpointRow, error) { return meta.ReadCheckpoint(tx, p) })
}

// old reports whether this store has known of the newest whole checkpoint for KeepLog, or there is none.
func (r *Replica) old(ctx context.Context, p dsv.Partition, row *metapb.CheckpointRow) (bool, error) {
	if row.GetWhole() <= 0 {
		return true, nil
	}
	seen, err := Read(r, func(tx store.Txn) ([]byte, error) { return store.Value(tx, state.CheckpointSeenKey(p)) })
	if err != nil {
		return false, err
	}
	place := binary.BigEndian.AppendUint64(nil, uint64(row.GetWhole()))
	if len(seen) == 16 && bytes.HasPrefix(seen, place) {
		if age := time.Since(time.UnixMicro(int64(binary.BigEndian.Uint64(seen[8:])))); age >= 0 { // else this clock was set back
			return age >= r.cfg.KeepLog, nil
		}
	}
	return false, r.change(ctx, store.ReadWriteReserve, func(tx store.Txn) error {
		return tx.Put(state.CheckpointSeenKey(p), binary.BigEndian.AppendUint64(place, uint64(time.Now().UnixMicro())))
	})
}

// trim deletes the records before the newest whole checkpoint if that is old.
func (r *Replica) trim(ctx context.Context, p *part, row *metapb.CheckpointRow, old bool) error {
	ctx, cancel := context.WithTimeout(ctx, trimFor)
	defer cancel()
	spans, err := r.cfg.Log.Spans(ctx, p.id)
	if err != nil {
		return err
	}
	begin := spans[0].Begin
	if begin > p.begin { // somebody has the right, and one node is enough
		r.mayNotTrim.Store("")
	}
	if p.begin = begin; row.GetWhole() <= begin || row.GetDue() || !old {
		return nil
	}
	err = r.cfg.Log.Trim(ctx, p.id, row.GetWhole())
	if !errors.Is(err, commitlog.ErrRefused) {
		return err
	}
	if was, _ := r.mayNotTrim.Swap(err.Error()).(string); was == "" {
		r.cfg.Logger.Warn("this node may not delete old records, so the log grows unless another one may", "err", err)
	}
	return nil
}

// trimFor bounds one request to delete records.
const trimFor = 5 * time.Second

// MayNotTrim returns why Kafka does not let this node delete old records, "" if it does or was not asked.
func (r *Replica) MayNotTrim() string {
	reason, _ := r.mayNotTrim.Load().(string)
	return reason
}

// markDue reports whether this node should ask for a checkpoint. It says so one time in three, so
// that not all nodes ask at once. It ignores the MARKs of earlier logs, and waits for the trim: maybe only another node has the right to it.
func (r *Replica) markDue(p *part, row *metapb.CheckpointRow, old bool) bool {
	if p.moved != row.GetMoved() {
		p.moved, p.movedAt = row.GetMoved(), time.Now()
	}
	first := r.cfg.Log.First()
	making := row.GetMark() > max(row.GetWhole(), first) && p.moved > 0 && time.Since(p.movedAt) < markAgain
	due := old && row.GetWhole() <= r.cfg.Log.LastBegin(p.id) && p.headNow().Offset-max(row.GetWholeEnd(), first) >= minNewRecords
	return !making && (due || row.GetDue() || r.cut(p.id, row)) && rand.IntN(3) == 0
}

// cut reports whether a partition lacks its first records, and has no state in their place.
func (r *Replica) cut(p dsv.Partition, row *metapb.CheckpointRow) bool {
	begin := r.cfg.Log.LastBegin(p)
	return begin > r.cfg.Log.First() && row.GetWhole() < begin
}

// LogTruncated reports whether any partition is cut. Nodes that have read the lost records go on, but a node
// with an empty disk cannot start.
func (r *Replica) LogTruncated() bool {
	return slices.ContainsFunc(r.all(), func(p *part) bool {
		row, err := r.checkpoint(p.id)
		return err == nil && r.cut(p.id, row)
	})
}

// witness reports whether this node takes part in the checkpoints of a partition: it is an owner, and has its shards. The brokers
// could show a new disk any past. And writes go on without a node that owns nothing, so they could keep any number of those behind.
func (r *Replica) witness(p dsv.Partition) bool {
	return r.Config().Owns(int(p), r.cfg.Node) && r.joined(p) && !r.Filling()
}

// marked begins the checkpoint of a MARK that was just applied. Only the apply loop calls it, so no later
// record of the partition is applied yet.
func (r *Replica) marked(ctx context.Context, rec entry) error {
	p := r.part(rec.Partition)
	if !p.complete.Load() || !r.witness(p.id) || !p.marked.CompareAndSwap(false, true) {
		return nil // it reads old records, or still sums up an earlier state
	}
	tx, err := r.cfg.Store.Begin(ctx, store.ReadOnly)
	if err != nil {
		p.marked.Store(false)
		return err
	}
	end := func() {
		_ = tx.Abort()
		p.marked.Store(false)
	}
	row, err := meta.ReadCheckpoint(tx, p.id)
	if err != nil || row.GetMark() != rec.Offset || !r.tasks.Go(func() {
		defer end()
		if err := r.keepState(r.tasks.Ctx, tx, p, rec); err != nil && r.tasks.Ctx.Err() == nil {
			r.cfg.Logger.Warn("this node took no part in a checkpoint of the log", "partition", p.id, "err", err)
		}
	}) {
		end()
	}
	return err
}

// keepState confirms the state that tx sees, and writes it into the log if this node has asked for that.
func (r *Replica) keepState(ctx context.Context, tx store.Txn, p *part, mark entry) error {
	r.summing.Lock() // one partition at a time; the wait for that is no work, and earns no rest
	began := time.Now()
	pause := func() error {
		sleep.For(ctx, pieceRest*time.Since(began))
		began = time.Now()
		return ctx.Err()
	}
	sums, err := state.SnapshotSums(tx, p.id, pause)
	r.summing.Unlock()
	if err != nil {
		return err
	}
	if err = r.sync(ctx); err == nil { // what others are told of must be on the disk
		confirm := meta.NewConfirm(r.cfg.ClusterID, p.id, r.cfg.Node, mark.Offset, sums[0], r.member)
		err = r.appendWait(ctx, p.id, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: confirm}})
	}
	if err != nil || mark.Incarnation != r.cfg.Incarnation || mark.m.GetMark().GetNode() != string(r.cfg.Node) { // only the name is signed
		return err
	}
	if err := r.awaitConfirmed(ctx, p.id, mark.Offset, sums[0]); err != nil {
		return err
	}
	began = time.Now()
	return state.EachChunk(tx, p.id, sums, func(piece *metapb.State) error {
		if err := r.appendWait(ctx, p.id, &metapb.Record{Body: &metapb.Record_State{State: piece}}); err != nil {
			return err
		}
		return pause()
	})
}

// awaitConfirmed waits until enough members have the same state.
func (r *Replica) awaitConfirmed(ctx context.Context, p dsv.Partition, mark int64, sum []byte) error {
	for end := time.Now().Add(markAgain); time.Now().Before(end); {
		row, err := r.checkpoint(p)
		switch {
		case err != nil:
			return err
		case row.GetMark() != mark:
			return errors.New("another checkpoint has begun")
		case bytes.Equal(row.GetWant(), sum):
			return nil
		case len(row.GetWant()) > 0:
			return errors.New("the other members have another state than this node")
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
	return errors.New("too few members have confirmed the state")
}

// appendWait returns once a record is in the log. It tries again while the log does not answer. So the record may be there
// twice.
func (r *Replica) appendWait(ctx context.Context, p dsv.Partition, rec *metapb.Record) error {
	for end := time.Now().Add(markAgain); ; {
		_, _, err := r.send(ctx, p, rec)
		if err == nil || r.Diverged(p) != "" || time.Now().After(end) || !sleep.For(ctx, time.Second) {
			return errors.Join(err, ctx.Err())
		}
	}
}
