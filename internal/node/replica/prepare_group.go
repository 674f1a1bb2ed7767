package replica

import (
	"context"
	"slices"

	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// StageGroup is Stage for several transactions, with one sync and one signature. It returns an acknowledgement for each
// request, or nil where the request is nil, or Stage would do anything but acknowledge a new transaction at once.
func (s *Stager) StageGroup(ctx context.Context, requests []*Admitted) ([]*metapb.Ack, error) {
	batch := make([]*checkedPrepare, len(requests))
	var checked []*checkedPrepare
	for i, q := range requests {
		if q == nil || slices.ContainsFunc(checked, func(other *checkedPrepare) bool { return other.Tx == q.Tx }) {
			continue
		}
		if prepared, err := s.stageRows(q); err == nil {
			s.shards.prepares.remember(q.Prepare)
			batch[i] = prepared
			checked = append(checked, prepared)
		}
	}
	if len(checked) > 1 && hook.FailPoint(hook.GroupBeforeStore) {
		return nil, hook.ErrDropped
	}
	if err := s.storePrepares(ctx, checked...); err != nil {
		return nil, err
	}
	durable := slices.DeleteFunc(checked, func(prepared *checkedPrepare) bool {
		return prepared.skipped != nil || s.holderChanges.await(sleep.Canceled, prepared.Tx.Partition) != nil // As in Stage, after the write.
	})
	if len(durable) > 1 && hook.FailPoint(hook.GroupBeforeSignature) {
		return nil, hook.ErrDropped
	}
	acks := make([]*metapb.Ack, len(requests))
	if len(durable) == 0 {
		return acks, nil
	}
	for i, ack := range s.signer.signTree(lists.Map(durable, func(prepared *checkedPrepare) [32]byte { return prepared.Digest })) {
		acks[slices.Index(batch, durable[i])] = ack
	}
	return acks, nil
}
