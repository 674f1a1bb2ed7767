package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// StageRequest asks a holder to store its part of one transaction durably. Whoever
// calls Stage has checked the rights of the request's caller.
type StageRequest struct {
	*meta.Prepare
	From   dsv.NodeID // who asks
	Shards [][]byte   // one for each operation; empty where it writes no value
}

// ReadPrepare reads a PREPARE and refuses one that the log would never take.
func (r *Replica) ReadPrepare(b []byte) (*meta.Prepare, error) {
	p, void := (*meta.Prepare)(nil), meta.VoidOps
	if len(b) <= meta.MaxRecord && wire.Few(b, (*metapb.Prepare)(nil), meta.MaxElements) {
		p = meta.ReadPrepare(b)
		void = p.Void(meta.Config{Q: r.cfg.Quorum, Partitions: r.cfg.Partitions, Level: meta.Level})
	}
	if void != "" {
		return nil, dsv.E(dsv.KindInvalid, dsv.CodeInvalid, "the cluster does not accept this request: "+void+"; nothing took effect")
	}
	return p, nil
}

// Errors of Stage, Fetch and Revoke.
var (
	ErrNotHolder      = dsv.E(dsv.KindInvalid, "not_holder", "this node does not hold shards of the namespace")
	ErrNotJoined      = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "a node is still starting, or has no store: try again, or ask dsvctl status"}
	ErrTooEarly       = &dsv.Error{Kind: dsv.KindUnavailable, Code: "clock_ahead", Detail: "this node is more than 10 s behind in reading the log; try again"}
	ErrEpoch          = &dsv.Error{Kind: dsv.KindUnavailable, Code: "epoch", Detail: "the cluster's configuration has changed; try again"}
	ErrTooLate        = dsv.E(dsv.KindConflict, "settled", "the transaction is decided or expired")
	ErrNotCoordinator = dsv.E(dsv.KindDenied, dsv.CodeDenied, "the transaction belongs to another coordinator")
	ErrOtherBytes     = dsv.E(dsv.KindConflict, "staged", "another transaction is stored under this id")
	ErrOverdue        = &dsv.Error{Kind: dsv.KindUnavailable, Code: "overdue", Detail: "the log has not decided an earlier write to this secret: try again, or ask dsvctl status at a node that holds it", RetryAfter: time.Second}
	ErrUnknownVersion = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "it has not read of a version that is to be destroyed; try again"}
	ErrStagedFull     = &dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, Detail: "this node has too many undecided writes; try again", RetryAfter: time.Second}
)

// Stage stores this node's part of a transaction. When it is durable Stage returns the
// acknowledgement, signed by this store. It can be repeated. For a committed transaction it
// fills the hole that is left, and there is nothing to acknowledge.
func (r *Replica) Stage(ctx context.Context, q StageRequest) (*metapb.Ack, error) {
	r.signer.begin()
	durable, err := r.stage(ctx, q)
	if durable { // only once it is on the disk: reads must see the stage before this store applies another change
		err = r.awaitOwners(ctx, r.part(q.Tx.Partition))
	}
	if err != nil || !durable {
		r.signer.giveUp()
		return nil, err
	}
	return r.signer.acknowledge(q.Digest), nil
}

func (r *Replica) stage(ctx context.Context, q StageRequest) (durable bool, err error) {
	if string(q.From) != q.Msg.GetCoordinator() || !q.Tx.Of(q.From) {
		return false, ErrNotCoordinator
	}
	p := r.part(q.Tx.Partition)
	if err := cmp.Or(r.Usable(q.Tx.Partition), r.hangs()); err != nil {
		return false, err
	}
	rank, err := r.Rank(q.NS)
	if err != nil {
		return false, err
	}
	if !r.joined(p.id) || r.cfg.Log.Gone() != "" { // a write to a log that this node has left may be missing in the next
		return false, ErrNotJoined
	}
	r.awaitRecords(ctx, p, func() bool {
		return q.Tx.T0 > r.EstimateE(p.id)+meta.MaxSkew || q.Msg.GetEpoch() > r.ConfigOf(p.id).Epoch || r.lacksVersion(q)
	})
	conf := r.ConfigOf(p.id)
	if q.Msg.GetEpoch() != conf.Epoch {
		return false, ErrEpoch
	} else if r.lacksVersion(q) {
		return false, ErrUnknownVersion
	}
	st, rows, err := r.stageRows(q, rank, conf.Level)
	if err != nil {
		return false, err
	}
	defer r.latch.lock(q.Tx)()
	return r.stageLatched(ctx, q, p, rank, st, rows)
}

// lacksVersion reports whether a destroy knows of a version that this node has not applied. Its coordinator may
// read a false log, and in the true one a later write would get that number.
func (r *Replica) lacksVersion(q StageRequest) (lacks bool) {
	for i, o := range q.Msg.GetOps() {
		lacks = lacks || o.KnownVersion != nil && o.GetKnownVersion() > r.LastVersion(q.Path(i))
	}
	return lacks
}

// LastVersion returns the number of a secret's last version here, 0 if it has none or that cannot be read.
func (r *Replica) LastVersion(path dsv.Path) uint64 {
	p, s := r.PartitionOf(path.NS), new(metapb.SecretRow)
	_ = r.View(func(tx store.Txn) (err error) { s, _, err = meta.LookupSecret(tx, p, path); return err })
	return s.GetLastVersion()
}

// maxRecordsWait is how long a stage waits for records at most.
const maxRecordsWait = 500 * time.Millisecond

// awaitRecords waits for the records that the coordinator took T0 and the epoch from, while
// this node is behind. After a quiet time the request can arrive before they are applied here.
func (r *Replica) awaitRecords(ctx context.Context, p *part, behind func() bool) {
	for end := time.Now().Add(maxRecordsWait); behind(); {
		wait, cancel := context.WithDeadline(ctx, end)
		err := r.await(wait, p, p.headNow().Offset+1)
		cancel()
		if err != nil {
			return
		}
	}
}

// opBytes is what a staged operation counts beside its shard: it takes memory until it is decided.
const opBytes = 300

// stageRows returns the rows to store: one for each shard, encrypted, and one for the
// transaction.
func (r *Replica) stageRows(q StageRequest, rank int, level uint32) (*state.Staged, []store.Row, error) {
	ops := q.Msg.GetOps()
	if len(q.Shards) != len(ops) {
		return nil, nil, dsv.Invalid("shards", "must be one for each operation")
	}
	st := &state.Staged{Coordinator: string(q.From), Prepare: q.Digest[:], Namespace: q.NS.String(), Bytes: uint32(len(ops)) * opBytes, SinceUs: time.Now().UnixMicro()}
	rows := make([]store.Row, 0, 1+len(ops))
	for i, o := range ops {
		if o.GetKind() == metapb.OpKind_DESTROY && o.KnownVersion == nil && level >= 3 { // it could be kept, and take later versions
			return nil, nil, dsv.Invalid("known_version", "is missing")
		}
		st.Ops = append(st.Ops, &wire.StagedOp{Key: q.Keys[i].String(), Kind: uint32(o.GetKind())})
		if !meta.HasShards(o.GetKind()) {
			continue
		}
		set := dsv.ShareSet{Tx: q.Tx, Op: uint16(i)}
		if err := shard.Check(r.cfg.Quorum, q.Shards[i], set, rank, o.GetDigests()[rank]); err != nil {
			return nil, nil, dsv.Invalid("shard", "does not belong to this holder: "+err.Error())
		}
		if s, _ := shard.Parse(q.Shards[i]); s.PaddedSize != int(o.GetPaddedSize()) { // a repair goes by this size
			return nil, nil, dsv.Invalid("padded_size", "does not match the size of the shard")
		}
		row := r.seal.seal(q.Path(i), set, rank, q.Shards[i])
		st.Bytes += uint32(len(row))
		rows = append(rows, store.Row{Key: state.ShardKey(set), Value: row})
	}
	return st, append(rows, store.Row{Key: state.StagedKey(q.Tx), Value: wire.Marshal(st)}), nil
}

func (r *Replica) stageLatched(ctx context.Context, q StageRequest, p *part, rank int, st *state.Staged, rows []store.Row) (durable bool, err error) {
	var status meta.TxStatus
	var again *state.Staged
	err = r.View(func(tx store.Txn) (err error) {
		if status, err = meta.LookupTx(tx, q.Tx); err == nil {
			again, err = state.ReadStaged(tx, q.Tx)
		}
		return err
	})
	switch {
	case err != nil:
		return false, err
	case status.State == meta.TxCommitted:
		return false, r.fill(ctx, q, rank, status)
	case status.State != meta.TxNone, again != nil && again.Revoked:
		return false, ErrTooLate
	case again != nil && [32]byte(again.Prepare) != q.Digest:
		return false, ErrOtherBytes
	case again != nil: // it may not be on the disk yet
		err = r.sync(ctx)
		return err == nil, err
	case q.Tx.T0 > r.EstimateE(p.id)+meta.MaxSkew:
		return false, ErrTooEarly
	}
	paths, err := state.ChangedBy(st)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(paths, p.index.blocked) {
		return false, ErrOverdue
	}
	if !r.stats.stagedBytes.Take(string(q.From), int64(st.Bytes), r.cfg.StagedBytes-int64(st.Bytes)) {
		return false, ErrStagedFull
	}
	p.index.begin(q.Tx, paths, time.Now())
	err = r.put(ctx, rows)
	p.index.written(q.Tx, err == nil)
	if err != nil {
		r.stats.stagedBytes.Release(string(q.From), int64(st.Bytes))
		return false, err
	}
	r.stats.staged.Add(1)
	r.stats.shards.Add(int64(len(rows) - 1))
	return true, nil
}

// put writes rows durably.
func (r *Replica) put(ctx context.Context, rows []store.Row) error {
	return r.change(ctx, store.ReadWrite, func(tx store.Txn) error {
		for _, row := range rows {
			if err := tx.Put(row.Key, row.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

// fill stores shards that came after their COMMIT.
func (r *Replica) fill(ctx context.Context, q StageRequest, rank int, status meta.TxStatus) error {
	var late []Remade
	err := r.View(func(tx store.Txn) error {
		for i, s := range q.Shards {
			if !meta.HasShards(q.Msg.GetOps()[i].GetKind()) || i >= len(status.Results) { // the caller was not judged for a write, or it is of another PREPARE
				continue
			}
			v, ok, err := meta.LookupVersion(tx, q.Tx.Partition, q.Path(i), status.Results[i].Version)
			if err != nil {
				return err
			}
			if !ok || v.Destroyed {
				continue
			}
			if err := shard.Check(r.cfg.Quorum, s, v.ShareSet, rank, v.Digests[rank]); err != nil {
				return err
			}
			late = append(late, Remade{lostOf(v), s})
		}
		return nil
	})
	if err != nil || len(late) == 0 {
		return err
	}
	return r.Refill(ctx, late)
}

// revokeWithin bounds the age of a stage that may be revoked. A coordinator gives up within seconds. Whoever takes it
// later could else destroy an acknowledged write at the holders that have not read its COMMIT.
const revokeWithin = time.Minute

// Abort removes the shards of a transaction for which its coordinator has handed no COMMIT to
// the log, and never will. Reads still name the transaction until its time is over: a false
// coordinator could commit it all the same.
func (r *Replica) Abort(ctx context.Context, from dsv.NodeID, t dsv.TxID) error {
	if int(t.Partition) >= len(r.parts) {
		return dsv.Invalid("txid", "names a partition that does not exist")
	}
	if !t.Of(from) {
		return ErrNotCoordinator
	}
	defer r.latch.lock(t)()
	return r.changeShards(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *applied) error {
		st, err := state.ReadStaged(tx, t)
		if err != nil || st == nil || st.Revoked || time.Since(time.UnixMicro(st.SinceUs)).Abs() > revokeWithin {
			return err // decided, never here, done, or left to the log's clock
		}
		if st.Coordinator != string(from) {
			return ErrNotCoordinator
		}
		if err := r.unstageShards(tx, t, st, out); err != nil {
			return err
		}
		left := min(st.Bytes, uint32(len(st.Ops))*opBytes)
		out.freed = append(out.freed, &state.Staged{Coordinator: st.Coordinator, Bytes: st.Bytes - left})
		st.Bytes, st.Revoked = left, true
		return tx.Put(state.StagedKey(t), wire.Marshal(st))
	})
}
