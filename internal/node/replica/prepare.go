package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// opBytes is what a staged operation is charged besides its shard, because it takes memory until it is decided.
	opBytes = 300
	// abortWindow is how long after its PREPARE a transaction may be aborted. A gateway gives up within seconds.
	// Without the limit, an attacker who compromises the gateway later could destroy an acknowledged write at holders
	// that have not read its COMMIT.
	abortWindow = time.Minute
)

// A holder refuses requests with these errors.
var (
	ErrNotHolder       = dsv.E(dsv.KindInvalid, "not_holder", "this node does not hold shards of the namespace")
	ErrNotGateway      = dsv.E(dsv.KindDenied, dsv.CodeDenied, "the transaction belongs to another gateway")
	ErrEpoch           = dsv.E(dsv.KindUnavailable, "epoch", "the cluster's configuration has changed; try again")
	ErrTooLate         = dsv.E(dsv.KindConflict, "settled", "the transaction is decided or expired")
	ErrPrepareMismatch = dsv.E(dsv.KindConflict, "staged", "another transaction is stored under this id")

	ErrNotJoined = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
		"a node is still starting, or has no store: try again, or ask dsvctl status")
	ErrTooEarly = dsv.E(dsv.KindUnavailable, "clock_ahead",
		"this node is more than 10 s behind in reading the log; try again")
	ErrLimits = dsv.E(dsv.KindUnavailable, "limits", "the limits of the namespace are changing; try again")

	ErrOverdue = &dsv.Error{
		Kind: dsv.KindUnavailable,
		Code: "overdue",
		Detail: "the log has not decided an earlier write to this secret: " +
			"try again, or ask dsvctl status at a node that holds it",
		RetryAfter: time.Second,
	}
	ErrStagedFull = &dsv.Error{
		Kind:       dsv.KindTooMany,
		Code:       dsv.CodeTooMany,
		Detail:     "this node has too many undecided writes; try again",
		RetryAfter: time.Second,
	}
)

// PrepareRequest asks a holder to store its part of one transaction durably.
type PrepareRequest struct {
	*meta.Prepare
	From   dsv.NodeID // the node that asks
	Shards [][]byte   // one for each operation; empty where the operation writes no value

	// EndToEnd means that the request comes from an end-to-end client, on a connection of its own. No message from a
	// node can set it.
	EndToEnd bool
	// Account is that of the caller, as this node has authenticated it. For an end-to-end client it is stored as the
	// transaction's gateway instead of From. So the staged bytes count against its quota, and since no node has such a
	// name, nobody can abort the transaction.
	Account string
}

// DecodePrepare decodes a PREPARE, and refuses one that the log would never accept.
func (ps *Partitions) DecodePrepare(b []byte) (*meta.Prepare, error) {
	refuse := func(why string) error {
		return dsv.E(dsv.KindInvalid, dsv.CodeInvalid,
			"the cluster does not accept this request: "+why+"; nothing took effect")
	}
	fewElements := len(b) <= meta.MaxElements || wire.Few(b, (*metapb.Prepare)(nil), meta.MaxElements)
	if len(b) > meta.MaxRecord || !fewElements {
		return nil, refuse(meta.VoidOps)
	}
	p := meta.DecodePrepare(b)
	if void := p.Void(meta.Config{Q: ps.env.quorum, Partitions: ps.Count(), Level: format.Newest}); void != "" {
		return nil, refuse(void)
	}
	return p, nil
}

// Stager stores the shards of undecided transactions, and acknowledges them. It is safe for concurrent use.
type Stager struct {
	*env
	db            *Database
	partitions    *Partitions
	shards        *Shards
	holderChanges *holderTracker
	signer        *ackSigner
	maxBytes      int64 // that one gateway may have staged
}

// Admitted is a request that package holder has allowed.
type Admitted struct {
	PrepareRequest
	Rank int // of this node
}

// Stage stores this node's part of a transaction. When that is durable, it returns an acknowledgement that this store
// has signed. It can be repeated. For a transaction that has committed already, it stores the late shards and returns
// no acknowledgement.
func (s *Stager) Stage(ctx context.Context, q *Admitted) (*metapb.Ack, error) {
	s.signer.begin()
	durable, err := s.checkAndStore(ctx, q)
	if durable {
		// This waits only while a holder change is unconfirmed. It comes after the write: reads must see the staged
		// transaction before this store applies another holder change.
		err = s.holderChanges.await(ctx, q.Tx.Partition)
	}
	if durable && hook.FailPoint(hook.BeforeSignature) {
		err = hook.ErrDropped
	}
	if err != nil || !durable {
		s.signer.cancel()
		return nil, err
	}
	// The store signs only after the sync, so an acknowledgement shows that the shards are on its disk (I4).
	ack := s.signer.acknowledge(q.Digest)
	if hook.FailPoint(hook.AfterSignature) {
		return nil, hook.ErrDropped
	}
	return ack, nil
}

// checkedPrepare is a request whose shards match their digests, with the rows to store for it.
type checkedPrepare struct {
	*Admitted
	staged *state.Staged
	rows   []store.Row // of its shards

	skipped error // why storePrepares has not written the rows
}

// checkAndStore stages a request, and reports whether its rows are on the disk. It returns false without an error if
// the transaction has committed already, and so needs no acknowledgement.
func (s *Stager) checkAndStore(ctx context.Context, q *Admitted) (durable bool, err error) {
	checked, err := s.stageRows(q)
	if err != nil {
		return false, err
	}
	if err := s.storePrepares(ctx, checked); err != nil {
		return false, err
	}
	switch checked.skipped {
	case errAlreadyCommitted:
		return false, nil
	case errAlreadyStaged: // Its rows may not be on the disk yet.
		err = s.db.sync(ctx)
	default:
		err = checked.skipped
	}
	return err == nil, err
}

// stageRows validates the shards, and returns what to store: the transaction, and an encrypted row for each
// shard.
func (s *Stager) stageRows(q *Admitted) (*checkedPrepare, error) {
	ops, rank := q.Msg.GetOps(), q.Rank
	if len(q.Shards) != len(ops) {
		return nil, dsv.Invalid("shards", "must be one for each operation")
	}
	staged := &state.Staged{
		Gateway:     string(q.From),
		Prepare:     q.Digest[:],
		Namespace:   q.NS.String(),
		Bytes:       uint32(len(ops)) * opBytes,
		SinceUs:     time.Now().UnixMicro(),
		MaxVersions: q.Msg.GetInherited().GetMaxVersions(),
	}
	if q.EndToEnd {
		staged.Gateway = q.Account
	}
	rows := make([]store.Row, 0, len(ops))
	for i, o := range ops {
		// Without a known version, a DESTROY could be withheld, and then destroy later versions.
		if o.GetKind() == metapb.OpKind_DESTROY && o.KnownVersion == nil {
			return nil, dsv.Invalid("known_version", "is missing")
		}
		staged.Ops = append(staged.Ops, &wire.StagedOp{Key: q.Keys[i].String(), Kind: uint32(o.GetKind()), OnlyAdds: onlyAdds(o)})
		if !meta.HasShards(o.GetKind()) {
			continue
		}
		set := dsv.ShareSet{Tx: q.Tx, Op: uint16(i)}
		if err := shard.Check(s.quorum, q.Shards[i], set, rank, o.GetDigests()[rank]); err != nil {
			return nil, dsv.Invalid("shard", "does not belong to this holder: "+err.Error())
		}
		parsed, _ := shard.Parse(q.Shards[i])            // Check has parsed it too.
		if parsed.PaddedSize != int(o.GetPaddedSize()) { // A repair goes by this size.
			return nil, dsv.Invalid("padded_size", "does not match the size of the shard")
		}
		row := s.shards.cipher.Seal(q.Path(i), set, rank, q.Shards[i])
		staged.Bytes += uint32(len(row))
		rows = append(rows, store.Row{Key: state.ShardKey(set), Value: row})
	}
	return &checkedPrepare{Admitted: q, staged: staged, rows: rows}, nil
}

// Unstage removes the shards of a transaction for which its gateway, from, has handed no COMMIT to the log and never
// will. Reads still name the transaction until it expires, because a compromised gateway could commit it all the same.
func (s *Stager) Unstage(ctx context.Context, from dsv.NodeID, t dsv.TxID) error {
	if hook.FailPoint(hook.BeforeUnstage) {
		return nil
	}
	defer s.shards.latch.lock(t)()
	return s.shards.update(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *shardChanges) error {
		st, row, err := s.shards.editStaged(tx, t, out)
		if err != nil || st == nil || st.Aborted { // It is decided, was never here, or is aborted already.
			return err
		}
		if time.Since(time.UnixMicro(st.SinceUs)).Abs() > abortWindow {
			return nil // It is left to expire.
		}
		if st.Gateway != string(from) {
			return ErrNotGateway
		}
		if err := dropStagedShards(tx, t, st, out); err != nil {
			return err
		}
		left := min(st.Bytes, uint32(len(st.Ops))*opBytes)
		out.freed = append(out.freed, freedQuota{st.Gateway, st.Bytes - left})
		st.Bytes = left
		st.Aborted = true
		row.Replace(t, st)
		return nil
	})
}
