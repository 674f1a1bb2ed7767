package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// These reasons to skip a request are not refusals, and do not leave the package.
var (
	errAlreadyCommitted = errors.New("replica: the transaction has committed already")
	errAlreadyStaged    = errors.New("replica: the transaction is staged already")
)

// storePrepares durably writes, in one transaction, the requests that are new and within the quota. It sets skipped on
// all others. It also stores the late shards of transactions that have committed already. The transactions must be
// distinct. After an error, no request may be acknowledged.
func (s *Stager) storePrepares(ctx context.Context, batch ...*checkedPrepare) error {
	defer s.shards.latch.lock(lists.Map(batch, func(q *checkedPrepare) dsv.TxID { return q.Tx })...)()
	late, err := s.skipKnown(batch)
	if err != nil {
		return err
	}
	if len(late) > 0 {
		if err := s.shards.StoreRepaired(ctx, late); err != nil {
			return err
		}
	}
	free, floor := s.shards.room.space() // It takes a system call, and stays the same until the batch is written.
	var reserved []*checkedPrepare
	for _, q := range batch {
		if q.skipped == nil {
			q.skipped = s.reserve(q, free, floor)
		}
		if q.skipped == nil {
			reserved = append(reserved, q)
		}
	}
	if len(reserved) == 0 {
		return nil
	}
	return s.writePrepares(ctx, reserved...)
}

// skipKnown sets skipped on the requests whose transaction is decided or staged already, and returns the shards of
// those that have committed. The caller holds their latches.
func (s *Stager) skipKnown(batch []*checkedPrepare) (late []Repaired, _ error) {
	err := s.db.View(func(tx store.Txn) error {
		for _, q := range batch {
			status, earlier, err := s.lookupOutcomeAndStaged(tx, q.Tx)
			switch {
			case err != nil:
				return err
			case status.State == meta.TxCommitted:
				shards, err := s.lateShards(tx, q, status) // What is left out gets repaired.
				late = append(late, shards...)
				q.skipped = cmp.Or(err, errAlreadyCommitted)
			case status.State != meta.TxNone, earlier != nil && earlier.Aborted:
				q.skipped = ErrTooLate
			case earlier != nil && [32]byte(earlier.Prepare) != q.Digest:
				q.skipped = ErrPrepareMismatch
			case earlier != nil:
				q.skipped = errAlreadyStaged
			}
		}
		return nil
	})
	return late, err
}

// lookupOutcomeAndStaged returns the outcome of a transaction, and its row if it is staged here. The caller holds its latch.
func (s *Stager) lookupOutcomeAndStaged(tx store.Txn, t dsv.TxID) (meta.TxStatus, *state.Staged, error) {
	status, err := meta.LookupTx(tx, t)
	if err != nil {
		return status, nil, err
	}
	staged, err := state.ReadStaged(tx, s.shards.stagedRowKey(t), t)
	return status, staged, err
}

// reserve charges a new transaction to its gateway's quota and its account's share of the disk, and indexes it. Unless
// it fails, the caller must call writePrepares.
func (s *Stager) reserve(q *checkedPrepare, free, floor int64) error {
	if s.partitions.TooEarly(q.Tx) {
		return ErrTooEarly
	}
	paths, err := state.ChangedBy(q.staged)
	if err != nil {
		return err
	}
	index := s.shards.staged[q.Tx.Partition]
	// A KEEP changes no path, but it acknowledges a value that the overdue write would replace.
	if slices.ContainsFunc(paths, index.blocked) || index.blocked(q.Path(0)) {
		return ErrOverdue
	}
	size := int64(q.staged.Bytes)
	if !s.shards.counts.stagedBytes.Take(q.staged.Gateway, size, s.maxBytes-size) {
		return ErrStagedFull
	}
	if err := s.shards.room.admit(q, free, floor); err != nil {
		s.shards.counts.stagedBytes.Release(q.staged.Gateway, size)
		return err
	}
	index.beginWrite(q.Tx, q.staged, paths, time.Now())
	return nil
}

// writePrepares durably stores the rows of all requests, or of none.
func (s *Stager) writePrepares(ctx context.Context, batch ...*checkedPrepare) error {
	mode := store.ReadWriteReserve
	if slices.ContainsFunc(batch, func(q *checkedPrepare) bool { return !q.onlyRemoves() }) {
		mode = store.ReadWrite
	}
	stagedRows := s.packStaged(batch)
	err := s.db.update(ctx, mode, func(tx store.Txn) error {
		if hook.FailPoint(hook.BeforeStore) {
			return hook.ErrDropped
		}
		for _, q := range batch {
			for _, row := range q.rows {
				if err := tx.Put(row.Key, row.Value); err != nil {
					return err
				}
			}
		}
		return stagedRows.save(tx)
	})
	for _, q := range batch {
		s.shards.staged[q.Tx.Partition].endWrite(q.Tx, err == nil)
		if err != nil {
			s.shards.counts.stagedBytes.Release(q.staged.Gateway, int64(q.staged.Bytes))
			continue
		}
		s.shards.counts.staged.Add(1)
		s.shards.counts.shards.Add(int64(len(q.rows)))
	}
	return err
}

// packStaged returns the rows for the transactions of reserved requests, and notes in the index which has each.
func (s *Stager) packStaged(batch []*checkedPrepare) stagedEdits {
	rows := state.PackStaged(lists.Map(batch, func(q *checkedPrepare) state.NewStaged {
		shares := s.partitions.ConfigOf(q.Tx.Partition).Level.Has(format.SharedRows)
		return state.NewStaged{ID: q.Tx, Staged: q.staged, Shares: shares}
	}))
	for _, row := range rows {
		for _, t := range row.IDs() {
			s.shards.staged[t.Partition].setRowKey(t, row.Key)
		}
	}
	return rows
}

// lateShards returns the shards to store of a request that came after its COMMIT.
func (s *Stager) lateShards(tx store.Txn, q *checkedPrepare, status meta.TxStatus) (late []Repaired, _ error) {
	for i, b := range q.Shards {
		// The caller was authorized to write only where an operation has shards, and the request may have
		// another PREPARE than the one that committed.
		if !meta.HasShards(q.Msg.GetOps()[i].GetKind()) || i >= len(status.Results) {
			continue
		}
		v, ok, err := meta.LookupVersion(tx, q.Tx.Partition, q.Path(i), status.Results[i].Version)
		if err != nil {
			return nil, err
		}
		if !ok || v.Destroyed {
			continue
		}
		if err := shard.Check(s.quorum, b, v.ShareSet, q.Rank, v.Digests[q.Rank]); err != nil {
			return nil, err
		}
		late = append(late, Repaired{ShardRef: refOf(v), Shard: b})
	}
	return late, nil
}
