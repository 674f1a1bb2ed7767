package gateway

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// Begin returns what a client needs to build PREPARE. It fails if the log does not answer, since that is the last
// moment at which the client can be told that nothing took effect.
func (h EndToEndSession) Begin(ctx context.Context, q e2e.Begin) (out e2e.BeginResponse, _ error) {
	w, err := h.authorizeBegin(q)
	if err != nil {
		return out, err
	}
	h.session.Recorder.OmitSuccess()
	p := h.server.partitions.PartitionOf(w.NS)
	conf := h.server.partitions.ConfigOf(p)
	h.session.EndToEnd.ConfigSum = conf.Sum
	if _, out.KeyUsed, err = h.server.runner.LookupIdempotencyKey(w); err != nil {
		return out, err
	}
	if !out.KeyUsed {
		if err := h.probeLog(ctx, p); err != nil {
			return out, err
		}
	}
	out.T0 = h.server.partitions.EstimateE(p)
	err = h.server.db.View(func(tx store.Txn) (err error) {
		if out.Expired, err = expiredVersions(tx, h.session, w, conf); err != nil {
			return err
		}
		out.Basis, err = w.ReadBasis(tx, conf)
		out.Unreadable = !h.session.Can(OnSecret(auth.Read, w.Path(0)))
		if err != nil || out.Unreadable {
			return err
		}
		live, exists, err := meta.Newest(tx, p, w.Path(0))
		if err != nil {
			return err
		}
		if exists && live.At(time.Now().UnixMicro()).Live() {
			out.Live = live.PublicNumber()
		}
		out.PaddedSize = live.PaddedSize
		out.Trims, err = meta.WritesTrim(tx, conf.Partitions, w.Path(0))
		return err
	})
	return out, err
}

func (h EndToEndSession) authorizeBegin(q e2e.Begin) (*request.Write, error) {
	w, err := h.newWrite(q.Key)
	if err != nil {
		return nil, err
	}
	if len(q.Ops) == 0 || len(q.Ops) > dsv.MaxBatchOps {
		return nil, e2e.ErrMalformed
	}
	for i, op := range q.Ops {
		path, err := e2e.Name{Namespace: q.Namespace, Key: op.Key}.Path()
		if err == nil {
			err = h.session.Authorize(onMetadata(auth.VerbsOf(op.Kind), path))
		}
		if err != nil && len(q.Ops) > 1 {
			err = dsv.AtIndex(err, i+1)
		}
		if err != nil {
			return nil, err
		}
		w.Ops = append(w.Ops, request.Op{Kind: op.Kind, Key: path.Key, Versions: op.Versions})
	}
	return w, nil
}

// newWrite returns a write of the caller, under an idempotency key, that has no operations yet.
func (h EndToEndSession) newWrite(key e2e.Key) (*request.Write, error) {
	m := Meta{IdempotencyKey: key.IdempotencyKey}
	ns, err := dsv.ParseNamespace(key.Namespace)
	return new(request.NewWrite(h.session.author(), ns, nil, m)), cmp.Or(err, m.Validate())
}

// probeLog returns nil if this node may append to a partition, and the log has just answered.
func (h EndToEndSession) probeLog(ctx context.Context, p dsv.Partition) error {
	if err := h.server.health.CanWrite(p); err != nil {
		return err
	}
	if err := h.server.partitions.ConfigOf(p).Level.CheckWritable(); err != nil {
		return err
	}
	if err := h.server.appender.CatchUpForWrite(ctx, p); err != nil || h.server.log.Healthy() {
		return err
	}
	_, err := h.server.appender.Barrier(ctx, p)
	return err
}

// Copy returns what the log has to store about the copy that the purge of a move names.
func (h EndToEndSession) Copy(ctx context.Context, q e2e.Move) (*metapb.Copy, error) {
	from, err := q.From.Path()
	if err != nil {
		return nil, err
	}
	h.session.Recorder.OmitSuccess()
	copies, err := h.server.secrets.findCopies(ctx, h.session, move{from, q.Options})
	if err != nil {
		return nil, err
	}
	return copies[0], nil
}

// Prepare durably stores this holder's part of a write, after making both a gateway's checks and a holder's. maxValue
// is the size of the largest value that this node accepts.
func (h EndToEndSession) Prepare(ctx context.Context, q e2e.Prepare, prepare []byte, shards [][]byte, maxValue int) (*metapb.Ack, error) {
	p, err := h.readPrepare(ctx, prepare)
	if err != nil {
		return nil, err
	}
	if p.Msg.GetIdempotencyKey() != request.ScopedKey(h.session.Signer.Chain, q.IdempotencyKey) {
		return nil, dsv.Invalid("Idempotency-Key", "is not the one in PREPARE")
	}
	if err := h.checkOps(ctx, p, maxValue); err != nil {
		return nil, err
	}
	h.session.Recorder.OmitSuccess()
	return h.server.holder.Prepare(ctx, replica.PrepareRequest{
		Prepare:  p,
		From:     dsv.NodeID(p.Msg.GetGateway()),
		Shards:   shards,
		EndToEnd: true,
		Account:  h.session.Caller.Account,
	})
}

// readPrepare decodes a PREPARE, and checks that it is the caller's and that the caller has the rights for it. It
// decodes only one at a time for each caller, because a forged one can take much time and memory.
func (h EndToEndSession) readPrepare(ctx context.Context, b []byte) (*meta.Prepare, error) {
	unlock, err := h.server.secrets.cpu.Lock(ctx, h.session.Caller.Account+" prepares")
	if err != nil {
		return nil, errBusy
	}
	defer unlock()
	p, err := h.server.partitions.DecodePrepare(bytes.Clone(b)) // The request's body gets wiped.
	if err != nil {
		return nil, err
	}
	if p.Msg.GetCaller() != h.session.Caller.ID || p.Msg.GetCallerName() != h.session.Signer.Chain.LoginName() {
		return nil, dsv.Invalid("caller", "is not who has connected")
	}
	return p, holder.AllowPrepare(h.session.Caller, p)
}

// checkOps makes those checks of a gateway that neither a holder nor the log repeats.
func (h EndToEndSession) checkOps(ctx context.Context, p *meta.Prepare, maxValue int) error {
	size := 0
	var moves []move
	for i, op := range p.Msg.GetOps() {
		size += int(op.GetPaddedSize())
		switch {
		case op.GetKind() == metapb.OpKind_SET_MOUNT:
			return dsv.Invalid("kind", "changes a mount, which is not possible in end-to-end mode")
		case int(op.GetPaddedSize()) > shard.PaddedSize(maxValue):
			return request.ValueTooLarge(maxValue)
		case size > maxBatchPaddedBytes:
			return request.BatchTooLarge("hold more than 4 MiB of values")
		case op.GetOptions().GetMovedTo() != nil:
			moves = append(moves, move{p.Path(i), op.GetOptions()})
		}
	}
	if len(moves) > 0 {
		copies, err := h.server.secrets.findCopies(ctx, h.session, moves...)
		if err != nil {
			return err
		}
		if !slices.EqualFunc(copies, moves, func(to *metapb.Copy, m move) bool { return proto.Equal(to, m.options.GetMovedTo()) }) {
			return dsv.Invalid("moved_to", "names a copy that has changed meanwhile")
		}
	}
	if err := new(request.WriteOf(p)).CheckExpiries(); err != nil {
		return err
	}
	if err := h.server.secrets.checkEndToEndRemove(ctx, h.session, p); err != nil {
		return err
	}
	if list := meta.InheritsOf(p.Msg.GetOps()[0]); list != nil {
		if err := h.server.secrets.checkReaders(ctx, h.session, p.NS, meta.LayersOf(list)); err != nil {
			return refusalOfPrepare(err)
		}
	}
	return h.server.clock.CheckWriteTime(ctx, p)
}

// Commit appends the COMMIT of an undecided transaction if that COMMIT would be valid, and then waits like Outcome. The
// holder that appends the COMMIT writes the audit records, as a gateway does.
func (h EndToEndSession) Commit(ctx context.Context, q e2e.Commit, prepare []byte) (e2e.Verdict, error) {
	p, err := h.readPrepare(ctx, prepare)
	if err != nil {
		return e2e.Verdict{}, err
	}
	if v, err := h.appliedOutcome(p.Tx, p.Msg.GetEpoch()); err != nil || v.Status.State != meta.TxNone {
		return v, err
	}
	commit, err := h.verifyCommit(q, p)
	if err != nil {
		return e2e.Verdict{}, err
	}
	if err := h.server.health.CanWrite(p.Tx.Partition); err != nil {
		return e2e.Verdict{}, err
	}
	if err := h.server.appender.CatchUpForWrite(ctx, p.Tx.Partition); err != nil {
		return e2e.Verdict{}, err
	}
	if err := h.server.appender.Append(p.Tx.Partition, &metapb.Record{Body: &metapb.Record_Commit{Commit: commit}}, nil); err != nil {
		return e2e.Verdict{}, replica.LogError(err)
	}
	v, err := h.awaitOutcome(context.WithoutCancel(ctx), p.Tx, p.Msg.GetEpoch()) // The write is audited even if the client disconnects.
	h.auditCommit(p, v)
	return v, err
}

// verifyCommit returns a COMMIT with w acknowledgements that the holders' active stores have signed.
func (h EndToEndSession) verifyCommit(q e2e.Commit, p *meta.Prepare) (*metapb.Commit, error) {
	holders, err := h.server.partitions.Holders(p.NS)
	if err != nil {
		return nil, err
	}
	id := dsv.TxIDOf(p.Tx.Partition, p.Tx.T0, dsv.NodeID(p.Msg.GetGateway()), q.Preimage)
	if len(q.Preimage) != sha256.Size || id != p.Tx || len(q.Acks) > len(holders) {
		return nil, e2e.ErrMalformed
	}
	commit := &metapb.Commit{Prepare: p.Bytes, Preimage: q.Preimage}
	for rank, holder := range holders {
		i := slices.IndexFunc(q.Acks, func(a *metapb.Ack) bool { return int(a.GetHolder()) == rank })
		signed := i >= 0 && h.server.shards.VerifyAck(q.Acks[i], p.Digest)
		if signed && h.server.partitions.IsActiveStore(p.Tx.Partition, holder, dsv.StoreID(q.Acks[i].GetStoreId())) {
			commit.Acks = append(commit.Acks, q.Acks[i])
		}
		if len(commit.Acks) == h.server.member.Quorum.W { // Every node would have to verify any further one.
			return commit, nil
		}
	}
	return nil, dsv.E(dsv.KindUnavailable, dsv.CodeWriteQuorum, "too few acknowledgements are signed by the nodes' stores")
}

func (h EndToEndSession) auditCommit(p *meta.Prepare, v e2e.Verdict) {
	req := &txn.Request{Write: request.WriteOf(p)}
	var err error
	switch v.Status.State {
	case meta.TxNone:
		err = request.UnknownOutcome(p.Tx)
	case meta.TxRejected:
		err = req.Rejection(v.Status)
	case meta.TxExpired:
		err = request.ErrTimeout
	}
	h.session.auditWrites(req, request.Results(p.NS, v.Status, p.Tx, v.Position()), err)
}
