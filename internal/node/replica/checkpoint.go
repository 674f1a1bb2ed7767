package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// maxTrimInterval is the longest interval between two checks of the partitions.
	maxTrimInterval = time.Minute
	// trimTimeout bounds one request to delete records.
	trimTimeout = 5 * time.Second
	// minNewRecords is how many new records it takes to justify a checkpoint.
	minNewRecords = 100
	// checkpointStallTimeout is how long a checkpoint may make no progress before its writer is presumed dead.
	checkpointStallTimeout = 5 * time.Minute
	// chunkSleepFactor is the sleep after a chunk, as a multiple of the time that the chunk took.
	chunkSleepFactor = 4
	// maxSumThrottle is how long the hashing of a snapshot is throttled; after that it runs at full speed. The log
	// shows no progress meanwhile, so the hashing should end well within checkpointStallTimeout.
	maxSumThrottle = checkpointStallTimeout / 5
)

// checkpointer keeps the log short: it writes snapshots into the log, and deletes the records before them.
//
// One member asks for a checkpoint with a MARK. Each holder confirms the sum of its snapshot at the MARK, and the
// member that asked appends the chunks. Once the checkpoint is older than logRetention, the members delete the records
// before the MARK, and make the next checkpoint. Each member uses its own clock, because a jump of a broker's clock
// would have records deleted at once, or never.
type checkpointer struct {
	*env
	tasks      *Tasks
	db         *Database
	partitions *Partitions
	identity   *StoreIdentity
	appender   *Appender
	health     *health.Monitor

	logRetention time.Duration
	incarnation  dsv.Incarnation

	progress    []checkpointProgress  // by partition
	summing     sync.Mutex            // is held while a snapshot is summed, so that only one is at a time
	trimRefusal atomic.Pointer[error] // why Kafka last refused to delete records, or nil
}

// checkpointProgress is what the checkpointer knows of one partition. Only run uses the fields besides busy.
type checkpointProgress struct {
	busy       atomic.Bool // this node is taking part in a checkpoint
	offset     int64       // the offset at which the checkpoint last made progress
	advancedAt time.Time   // when run first saw that offset
	begin      int64       // the first offset of the log, as run last saw it
}

// run trims the log, and asks for one checkpoint in each round at most.
func (c *checkpointer) run(ctx context.Context) {
	if c.logRetention == 0 {
		return
	}
	every := min(max(c.logRetention/4, time.Second), maxTrimInterval)
	for wait := time.Second; sleep.For(ctx, wait); wait = every {
		marked := false
		for _, p := range c.partitions.data {
			if !c.follows(p) {
				continue
			}
			row, expired, err := c.trim(ctx, p.id)
			if err == nil && !marked && c.participates(p.id) && c.markDue(p, row, expired) {
				marked = true
				mark := meta.NewMark(c.clusterID, p.id, c.node, cmp.Or(row.GetMark(), -1), c.identity.member)
				err = c.appender.Append(p.id, &metapb.Record{Body: &metapb.Record_Mark{Mark: mark}}, nil)
			}
			if err != nil && ctx.Err() == nil {
				c.logger.Warn("the log could not be trimmed; this node tries again", "partition", p.id, "err", err)
			}
		}
	}
}

// follows reports whether this store has joined a partition, and applies its records as they come.
func (c *checkpointer) follows(p *partitionState) bool {
	joined := p.caughtUp.Load() && c.identity.Joined(p.id) && !p.stopped()
	return joined && !c.health.Has(health.StopsApplying) && !c.log.Unresponsive(p.id)
}

// participates reports whether this node takes part in the checkpoints of a partition, for which it must be a holder
// that has its shards. A new store does not qualify, because the brokers could show it any history. Nor does a spare:
// writes go on without spares, so the brokers could hold back any number of them.
func (c *checkpointer) participates(p dsv.Partition) bool {
	return c.partitions.Config().Holds(int(p), c.node) && c.identity.Joined(p) && !c.health.Has(health.StoreFilling)
}

func (c *checkpointer) readRow(p dsv.Partition) (*metapb.CheckpointRow, error) {
	return Read(c.db, func(tx store.Txn) (*metapb.CheckpointRow, error) { return meta.ReadCheckpoint(tx, p) })
}

// trim deletes the records before the newest complete checkpoint, if logRetention has expired for that checkpoint. It
// returns the partition's checkpoint row, and whether logRetention has expired.
func (c *checkpointer) trim(ctx context.Context, p dsv.Partition) (row *metapb.CheckpointRow, expired bool, err error) {
	row, err = c.readRow(p)
	if err != nil {
		return nil, false, err
	}
	expired, err = c.expired(ctx, p, row)
	if err != nil {
		return nil, false, err
	}
	return row, expired, c.deleteRecords(ctx, p, row, expired)
}

// expired reports whether this store has known of the newest complete checkpoint for logRetention, or there is none.
func (c *checkpointer) expired(ctx context.Context, p dsv.Partition, row *metapb.CheckpointRow) (bool, error) {
	if row.GetComplete() <= 0 {
		return true, nil
	}
	key := state.CheckpointSeenKey(p)
	seen, err := Read(c.db, func(tx store.Txn) ([]byte, error) { return store.Value(tx, key) })
	if err != nil {
		return false, err
	}
	offset := binary.BigEndian.AppendUint64(nil, uint64(row.GetComplete()))
	if len(seen) == 16 && bytes.HasPrefix(seen, offset) {
		age := time.Since(time.UnixMicro(int64(binary.BigEndian.Uint64(seen[8:]))))
		if age >= 0 { // Otherwise the clock was set back, and the wait begins again.
			return age >= c.logRetention, nil
		}
	}
	return false, c.db.update(ctx, store.ReadWriteReserve, func(tx store.Txn) error {
		return tx.Put(key, binary.BigEndian.AppendUint64(offset, uint64(time.Now().UnixMicro())))
	})
}

func (c *checkpointer) deleteRecords(ctx context.Context, p dsv.Partition, row *metapb.CheckpointRow, expired bool) error {
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	spans, err := c.log.Spans(ctx, p)
	if err != nil {
		return err
	}
	begin := spans[0].Begin
	if begin > c.progress[p].begin { // Some node may delete records, and one is enough.
		c.trimRefusal.Store(nil)
	}
	c.progress[p].begin = begin
	if row.GetComplete() <= begin || row.GetDue() || !expired {
		return nil
	}
	err = c.log.Trim(ctx, p, row.GetComplete())
	if !errors.Is(err, commitlog.ErrRefused) {
		return err
	}
	if c.trimRefusal.Swap(&err) == nil {
		c.logger.Warn(msgTrimRefused, "err", err)
	}
	return nil
}

const msgTrimRefused = "this node is not allowed to delete old records in Kafka, so the log keeps growing unless another node is"

func (c *checkpointer) detectTrimRefused() *health.Finding {
	refusal := c.trimRefusal.Load()
	if refusal == nil {
		return nil
	}
	return health.TrimRefused.Newf("%s: %w", msgTrimRefused, *refusal)
}

// markDue reports whether this node should ask for a checkpoint. It reports true only one time in three, so that not
// all nodes ask at once. It ignores the MARKs of earlier logs.
func (c *checkpointer) markDue(p *partitionState, row *metapb.CheckpointRow, expired bool) bool {
	progress := &c.progress[p.id]
	if progress.offset != row.GetProgressOffset() {
		progress.offset = row.GetProgressOffset()
		progress.advancedAt = time.Now()
	}
	if progress.busy.Load() { // A new MARK would void the work, and this node would miss it.
		return false
	}
	first := c.log.FirstOffset()
	advancing := progress.offset > 0 && time.Since(progress.advancedAt) < hook.Override(hook.CheckpointStall, checkpointStallTimeout)
	if row.GetMark() > max(row.GetComplete(), first) && advancing {
		return false
	}
	// The next checkpoint waits until the log is trimmed, which maybe only another node has the right to do.
	trimmed := expired && row.GetComplete() <= c.log.LastBegin(p.id)
	grown := p.currentHead().Offset-max(row.GetCompleteEnd(), first) >= minNewRecords
	due := trimmed && grown || row.GetDue() || c.truncated(p.id, row)
	return due && rand.IntN(3) == 0
}

// truncated reports whether a partition lacks its first records, and has no checkpoint that covers them.
func (c *checkpointer) truncated(p dsv.Partition, row *metapb.CheckpointRow) bool {
	begin := c.log.LastBegin(p)
	return begin > c.log.FirstOffset() && row.GetComplete() < begin
}

// logTruncated reports whether any partition is truncated. Nodes that have read the lost records go on, but a node
// with an empty disk cannot start.
func (c *checkpointer) logTruncated() bool {
	return slices.ContainsFunc(c.partitions.all, func(p *partitionState) bool {
		row, err := c.readRow(p.id)
		return err == nil && c.truncated(p.id, row)
	})
}

// markApplied begins this node's part in the checkpoint of a MARK. No later record of the partition may be applied
// before it returns.
func (c *checkpointer) markApplied(ctx context.Context, mark entry) error {
	p := mark.Partition
	if !c.partitions.get(p).caughtUp.Load() || !c.participates(p) {
		return nil
	}
	busy := &c.progress[p].busy
	if !busy.CompareAndSwap(false, true) {
		return nil
	}
	tx, err := c.db.store.Begin(ctx, store.ReadOnly)
	if err != nil {
		busy.Store(false)
		return err
	}
	release := func() {
		_ = tx.Abort()
		busy.Store(false)
	}
	row, err := meta.ReadCheckpoint(tx, p)
	if err != nil || row.GetMark() != mark.Offset { // The MARK was void.
		release()
		return err
	}
	started := c.tasks.Go(func() {
		defer release()
		if err := c.participate(c.tasks.Ctx, tx, mark); err != nil && c.tasks.Ctx.Err() == nil {
			c.logger.Warn("this node took no part in a checkpoint of the log", "partition", p, "err", err)
		}
	})
	if !started {
		release()
	}
	return nil
}

// participate confirms the snapshot that tx sees, and writes it into the log if this process has asked for it.
func (c *checkpointer) participate(ctx context.Context, tx store.Txn, mark entry) error {
	p := mark.Partition
	sums, err := c.sum(ctx, tx, p)
	if err != nil {
		return err
	}
	if err := c.db.sync(ctx); err != nil { // The snapshot must be durable before it is confirmed.
		return err
	}
	confirm := meta.NewConfirm(c.clusterID, p, c.node, mark.Offset, sums[0], c.identity.member)
	if err := c.appendWithRetry(ctx, p, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: confirm}}); err != nil {
		return err
	}

	// The incarnation alone does not identify the author, because only the node's name is signed.
	own := mark.Incarnation == c.incarnation && mark.body.GetMark().GetNode() == string(c.node)
	if !own {
		return nil
	}
	if err := c.awaitConfirmed(ctx, p, mark.Offset, sums[0]); err != nil {
		return err
	}
	throttle := newThrottle(ctx)
	return state.EachChunk(tx, p, sums, func(chunk *metapb.Chunk) error {
		if err := c.appendWithRetry(ctx, p, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}}); err != nil {
			return err
		}
		return throttle()
	})
}

func (c *checkpointer) sum(ctx context.Context, tx store.Txn, p dsv.Partition) ([][]byte, error) {
	paced, cancel := context.WithTimeout(ctx, maxSumThrottle)
	defer cancel()
	c.summing.Lock()
	defer c.summing.Unlock()
	throttle := newThrottle(paced) // The wait for the lock does not count as work.
	return state.SnapshotSums(tx, p, func() error {
		_ = throttle() // When paced ends, only the throttling stops.
		return ctx.Err()
	})
}

// newThrottle returns a function that sleeps chunkSleepFactor times as long as has passed since its last call.
func newThrottle(ctx context.Context) (rest func() error) {
	began := time.Now()
	return func() error {
		sleep.For(ctx, chunkSleepFactor*time.Since(began))
		began = time.Now()
		return ctx.Err()
	}
}

// awaitConfirmed waits until enough members have confirmed the same snapshot.
func (c *checkpointer) awaitConfirmed(ctx context.Context, p dsv.Partition, mark int64, sum []byte) error {
	deadline := time.Now().Add(hook.Override(hook.CheckpointStall, checkpointStallTimeout))
	for time.Now().Before(deadline) {
		row, err := c.readRow(p)
		switch {
		case err != nil:
			return err
		case row.GetMark() != mark:
			return errors.New("another checkpoint has begun")
		case bytes.Equal(row.GetNextSum(), sum):
			return nil
		case len(row.GetNextSum()) > 0:
			return errors.New("the other members have another state than this node")
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
	return errors.New("too few members have confirmed the state")
}

// appendWithRetry returns once a record is in the log. It tries again while the log does not answer, so the record
// may be there twice.
func (c *checkpointer) appendWithRetry(ctx context.Context, p dsv.Partition, rec *metapb.Record) error {
	deadline := time.Now().Add(hook.Override(hook.CheckpointStall, checkpointStallTimeout))
	for {
		_, _, err := c.appender.send(ctx, p, rec)
		done := err == nil || c.partitions.get(p).stopped() || time.Now().After(deadline)
		if done || !sleep.For(ctx, time.Second) {
			return errors.Join(err, ctx.Err())
		}
	}
}
