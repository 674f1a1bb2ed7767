package replica

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/store"
)

// StageGroup is Stage for several transactions, with one sync and one signature. It returns an acknowledgement for
// each request, or nil where Stage would do anything but acknowledge a new transaction at once. So no request delays
// or fails another, and the coordinator learns the cause by sending that one alone.
//
// A request without a PREPARE is skipped. The caller must have authorized all others.
func (s *Shards) StageGroup(ctx context.Context, requests []StageRequest) ([]*metapb.Ack, error) {
	stages := make([]*stage, len(requests))
	var checked []*stage
	for i, q := range requests {
		if q.Prepare == nil || slices.ContainsFunc(checked, func(other *stage) bool { return other.Tx == q.Tx }) {
			continue
		}
		if st, err := s.check(sleep.Never, q, checked); err == nil {
			s.prepares.remember(q.Prepare)
			stages[i] = st
			checked = append(checked, st)
		}
	}
	durable, err := s.storeGroup(ctx, checked)
	if err != nil {
		return nil, err
	}
	// As in Stage, this comes after the write.
	durable = slices.DeleteFunc(durable, func(st *stage) bool { return s.owners.await(sleep.Never, st.Tx.Partition) != nil })
	acks := make([]*metapb.Ack, len(requests))
	if len(durable) == 0 {
		return acks, nil
	}
	for i, ack := range s.signer.signTree(lists.Map(durable, func(st *stage) [32]byte { return st.Digest })) {
		acks[slices.Index(stages, durable[i])] = ack
	}
	return acks, nil
}

// storeGroup durably stores the stages that are new and have room, and returns those. It also stores the shards of
// transactions that have committed already.
func (s *Shards) storeGroup(ctx context.Context, stages []*stage) (durable []*stage, _ error) {
	defer s.latch.lock(lists.Map(stages, func(st *stage) dsv.TxID { return st.Tx })...)()
	var fresh []*stage
	var late []Repaired
	err := s.db.View(func(tx store.Txn) error {
		for _, st := range stages {
			status, earlier, err := s.readProgress(tx, st.Tx)
			switch {
			case err != nil:
				return err
			case status.State == meta.TxCommitted:
				shards, _ := s.lateShards(tx, st, status) // What is left out gets repaired.
				late = append(late, shards...)
			case status.State == meta.TxNone && earlier == nil:
				fresh = append(fresh, st)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(late) > 0 {
		if err := s.StoreRepaired(ctx, late); err != nil {
			return nil, err
		}
	}
	for _, st := range fresh {
		if s.reserve(st) == nil {
			durable = append(durable, st)
		}
	}
	if len(durable) == 0 {
		return nil, nil
	}
	return durable, s.write(ctx, durable...)
}
