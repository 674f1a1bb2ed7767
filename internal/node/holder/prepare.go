package holder

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// catchUpTimeout is the longest that a PREPARE waits for records that this node has yet to apply.
const catchUpTimeout = 500 * time.Millisecond

var errUnknownVersion = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
	"this node has not yet read about a version that is to be destroyed; try again")

// Prepare is a holder's side of the first phase of a write: it admits the request, and returns what
// [replica.Stager.Stage] does. The caller must have checked the rights, with [Holder.AuthorizePrepare] or as the gateway.
func (h *Holder) Prepare(ctx context.Context, q replica.PrepareRequest) (*metapb.Ack, error) {
	admitted, err := h.admit(ctx, q, nil)
	if err != nil {
		return nil, err
	}
	return h.stager.Stage(ctx, admitted)
}

// PrepareGroup is Prepare for several transactions, with one sync and one signature. It returns an acknowledgement for
// each request, or nil where Prepare would do anything but acknowledge a new transaction at once. So no request delays
// or fails another, and the gateway learns the cause by sending that one alone. A request without a PREPARE is skipped.
func (h *Holder) PrepareGroup(ctx context.Context, requests []replica.PrepareRequest) ([]*metapb.Ack, error) {
	group := make([]*replica.Admitted, len(requests))
	for i, q := range requests {
		if q.Prepare != nil {
			group[i], _ = h.admit(sleep.Canceled, q, group[:i])
		}
	}
	return h.stager.StageGroup(ctx, group)
}

// admit refuses a request that this node must not stage. If ctx has ended, it does not wait for any record. passed has
// the earlier requests of the same group.
func (h *Holder) admit(ctx context.Context, q replica.PrepareRequest, passed []*replica.Admitted) (*replica.Admitted, error) {
	if string(q.From) != q.Msg.GetGateway() || !q.Tx.Of(q.From) {
		return nil, replica.ErrNotGateway
	}
	p := q.Tx.Partition
	// A holder need not apply the log to store a shard, so CanWrite would refuse too much.
	if err := h.health.CanRead(p); err != nil {
		return nil, err
	}
	if err := h.health.Refusal(health.DiskHangs); err != nil {
		return nil, err
	}
	rank, err := h.partitions.Rank(q.NS)
	if err != nil {
		return nil, err
	}
	// A write to a log that this node has left may be missing in the next log.
	if !h.identity.Joined(p) || h.log.GoneTopics() != "" {
		return nil, replica.ErrNotJoined
	}

	h.catchUp(ctx, q)
	conf := h.partitions.ConfigOf(p)
	if q.Msg.GetEpoch() != conf.Epoch {
		return nil, replica.ErrEpoch
	}
	if err := conf.Level.CheckWritable(); err != nil {
		return nil, err
	}
	if err := h.checkProtection(q, conf); err != nil {
		return nil, err
	}
	if err := h.checkLock(ctx, q); err != nil {
		return nil, err
	}
	if h.lacksVersion(q) {
		return nil, errUnknownVersion
	}
	if !slices.ContainsFunc(passed, func(other *replica.Admitted) bool { return sharesLimitsCheck(q, other) }) {
		if err := h.checkLimits(ctx, q); err != nil {
			return nil, err
		}
	}
	return &replica.Admitted{PrepareRequest: q, Rank: rank}, nil
}

// catchUp waits a moment for the records that the gateway has applied and this node has not. After a quiet time the
// request can arrive before them.
func (h *Holder) catchUp(ctx context.Context, q replica.PrepareRequest) {
	p := q.Tx.Partition
	deadline := time.Now().Add(catchUpTimeout)
	for h.partitions.TooEarly(q.Tx) || q.Msg.GetEpoch() > h.partitions.ConfigOf(p).Epoch || h.lacksVersion(q) {
		wait, cancel := context.WithDeadline(ctx, deadline)
		err := h.partitions.WaitApplied(wait, dsv.Position{Partition: p, Offset: h.partitions.Applied(p) + 1})
		cancel()
		if err != nil {
			return
		}
	}
}

// lacksVersion reports whether a DESTROY knows of a version that this node has not applied. Its gateway may read a
// forged log, and in the true log a later write would get that version's number.
func (h *Holder) lacksVersion(q replica.PrepareRequest) bool {
	for i, o := range q.Msg.GetOps() {
		if o.KnownVersion == nil {
			continue
		}
		path := q.Path(i)
		if o.GetKnownVersion() > h.db.LastVersion(path) {
			return true
		}
	}
	return false
}

// Abort drops what a transaction has staged, if the node from is its gateway. See [replica.Stager.Unstage].
func (h *Holder) Abort(ctx context.Context, from dsv.NodeID, t dsv.TxID) error {
	if int(t.Partition) >= h.partitions.Count() {
		return dsv.Invalid("txid", "names a partition that does not exist")
	}
	if !t.Of(from) {
		return replica.ErrNotGateway
	}
	return h.stager.Unstage(ctx, from, t)
}
