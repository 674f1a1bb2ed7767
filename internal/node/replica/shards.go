package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Shards has the rows of this node's shards, and what is kept in memory about them. It is safe for concurrent use.
//
// A shard that the [Stager] has stored is kept or removed when its transaction is decided (decide.go), and fetched by
// reads (fetch.go). One that is missing is noted until its repair (missing.go). The shard of a trimmed version stays a
// while for backups (keep.go).
type Shards struct {
	*env
	db         *Database
	partitions *Partitions
	identity   *StoreIdentity
	health     *health.Monitor

	cipher   *state.ShardCipher
	latch    *latches
	roots    *rootCache
	prepares prepareCache

	staged []*stagedIndex // by partition
	counts counters
	kept   keptShards
	due    dueTracker
	room   *room

	reported chan state.ShardRef // missing shards that reads have found, for noteMissingLoop

	clearPending atomic.Bool // there may be work for clearDestroyed
	clearRunning atomic.Bool // clearDestroyed has taken that work, and not finished it
	checked      atomic.Bool // the scrub after an unclean close is done, or none was needed
	filled       atomic.Bool // this store had all its shards once
}

// counters are the figures of Stats.
type counters struct {
	shards, missing, staged, damaged atomic.Int64
	// stagedBytes has a quota for each gateway, so that one that prepares without end cannot keep others from writing.
	stagedBytes limit.Quota
}

// shardChanges collects what one store transaction does to the shards. publish makes it visible after the commit.
type shardChanges struct {
	edits        stagedEdits  // must be saved before the commit
	unstaged     []dsv.TxID   // transactions that are removed from their rows
	freed        []freedQuota // what no longer counts as staged
	clearPending bool         // versions are destroyed whose shards are still here
	trimmed      bool         // max_versions has destroyed a version
	destroyed    bool         // a destroy or a purge has committed
	due          FirstDue     // of the shards that are noted as missing

	shards, missing, staged, damaged, keptBytes int64 // changes of the counters

	removed map[string]int64 // the bytes of the removed shards, by namespace
}

func (c *shardChanges) noteRemoved(ns string, bytes int) {
	if c.removed == nil {
		c.removed = map[string]int64{}
	}
	c.removed[ns] += int64(bytes)
}

type freedQuota struct {
	gateway string
	bytes   uint32
}

func newShards(e *env, cfg Config, db *Database, partitions *Partitions, identity *StoreIdentity, h *health.Monitor) *Shards {
	s := &Shards{
		env:        e,
		db:         db,
		partitions: partitions,
		identity:   identity,
		health:     h,
		cipher:     state.NewShardCipher(cfg.ShardCipherKey, e.node),
		latch:      &latches{last: map[dsv.TxID]chan struct{}{}},
		roots:      newRootCache(e.clusterID),
		prepares:   newPrepareCache(),
		room:       newRoom(db, cfg.Space),
		reported:   make(chan state.ShardRef, maxReported),
	}
	for range partitions.data {
		s.staged = append(s.staged, newStagedIndex())
	}
	s.kept.maxBytes = cmp.Or(cfg.KeptBytes, defaultKeptBytes)
	s.clearPending.Store(true)
	s.kept.destroyPending.Store(true)
	return s
}

// load counts the shards, and indexes the staged transactions. The heads must be loaded already.
func (s *Shards) load(tx store.Txn) error {
	filled, filledErr := store.Value(tx, state.FilledKey())
	shards, shardsErr := state.CountShards(tx)
	missing, missingErr := state.CountMissing(tx)
	if err := errors.Join(filledErr, shardsErr, missingErr); err != nil {
		return err
	}
	s.filled.Store(filled != nil)
	s.counts.shards.Store(int64(shards))
	s.counts.missing.Store(int64(missing))
	if missing > 0 { // They count as due until the first RescanDue.
		s.due.first.Add(time.Now())
	}
	if err := s.room.load(tx); err != nil {
		return err
	}
	if err := s.loadKept(tx); err != nil {
		return err
	}
	return state.EachStaged(tx, s.loadStaged)
}

func (s *Shards) loadStaged(key []byte, t dsv.TxID, st *state.Staged) error {
	paths, err := state.ChangedBy(st)
	if err != nil || int(t.Partition) >= len(s.staged) {
		return state.ErrRow
	}
	if t.T0 > s.partitions.Head(t.Partition).E+meta.MaxSkew+meta.MaxStep {
		// A new log has set the clock back. The transaction can neither commit nor expire, so it blocks no secret.
		paths = nil
	}
	s.counts.staged.Add(1)
	s.counts.stagedBytes.Release(st.Gateway, -int64(st.Bytes)) // It is taken whatever the limit is.
	// The age survives the restart, because the brokers can make a node restart.
	s.staged[t.Partition].beginWrite(t, st, paths, time.UnixMicro(st.SinceUs))
	s.staged[t.Partition].setRowKey(t, key)
	s.staged[t.Partition].endWrite(t, true)
	return nil
}

// update runs f in a transaction, and publishes what f notes in out after the commit. A change that concerns only
// missing or repaired shards need not wait for the disk, because all shards are scrubbed after a power cut.
func (s *Shards) update(
	ctx context.Context, mode store.Mode, commit commitFunc, f func(tx store.Txn, out *shardChanges) error,
) error {
	out := new(shardChanges)
	err := s.db.transact(ctx, mode, commit, func(tx store.Txn) error {
		if err := f(tx, out); err != nil {
			return err
		}
		return out.edits.save(tx)
	})
	if err != nil {
		return err
	}
	s.publish(out)
	return nil
}

func (s *Shards) publish(out *shardChanges) {
	for _, t := range out.unstaged {
		s.staged[t.Partition].remove(t)
	}
	if out.clearPending {
		s.clearPending.Store(true)
	}
	if out.trimmed {
		s.kept.lastTrim.Store(time.Now().UnixMicro())
	}
	s.kept.bytes.Add(out.keptBytes)
	if out.destroyed {
		s.kept.destroyPending.Store(true)
	}
	s.counts.shards.Add(out.shards)
	s.countMissing(out.missing, out.due)
	s.counts.staged.Add(out.staged)
	s.counts.damaged.Add(out.damaged)
	for ns, bytes := range out.removed {
		s.room.writers.free(ns, bytes)
	}
	for _, f := range out.freed {
		s.counts.stagedBytes.Release(f.gateway, int64(f.bytes))
	}
}

// knowsMissing reports whether this node knows which shards it lacks: it has scrubbed them if it had to, and every
// partition has the newest CONFIG.
func (s *Shards) knowsMissing() bool {
	if !s.checked.Load() {
		return false
	}
	epoch := max(s.partitions.Config().Epoch, 1)
	return !slices.ContainsFunc(s.partitions.data, func(p *partitionState) bool {
		return s.partitions.ConfigOf(p.id).Epoch < epoch || p.newRank.Load()
	})
}

// Filling reports whether this store is new, and has not finished the first repair of its shards yet.
func (s *Shards) Filling() bool { return !s.filled.Load() }

// EndFilling durably notes that this store has had its shards, except for those that could not be repaired. It does
// nothing before this node knows which shards it lacks.
func (s *Shards) EndFilling(ctx context.Context) error {
	if !s.Filling() || !s.knowsMissing() {
		return nil
	}
	err := s.db.update(ctx, store.ReadWriteReserve, func(tx store.Txn) error { return tx.Put(state.FilledKey(), nil) })
	if err != nil {
		return err
	}
	s.filled.Store(true)
	return nil
}

// Overdue returns a transaction because of which Prepare refuses others with ErrOverdue, if there is one.
func (s *Shards) Overdue() (dsv.TxID, bool) {
	for _, index := range s.staged {
		if t, ok := index.anyOverdue(); ok {
			return t, true
		}
	}
	return dsv.TxID{}, false
}

func (s *Shards) detectUndecided() *health.Finding {
	t, ok := s.Overdue()
	if !ok {
		return nil
	}
	return health.WriteUndecided.Newf("this node has waited over a minute for the outcome of operation %s. If this continues, "+
		"the brokers are withholding its record", t)
}

func refOf(v meta.Version) state.ShardRef {
	return state.ShardRef{Path: v.Path, Version: v.Number, Set: v.ShareSet}
}
