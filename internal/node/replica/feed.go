package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
)

const (
	// maxBatchRecords is how many records one store transaction applies at most.
	maxBatchRecords = 1024
	// maxBatchBytes is how many bytes of records are decoded at a time, besides the last record. Whoever has the log
	// key can write records that take seventy times as much memory once they are decoded.
	maxBatchBytes = 1 << 20
	// maxBatchDelay is the longest delay between two transactions. Up to this limit, the delay is as long as the
	// previous transaction took, so a busy machine makes fewer and larger transactions, which cost less.
	maxBatchDelay = 10 * time.Millisecond
	// maxHold is how long after one transaction the next begins at the latest, while no request needs its records.
	maxHold = 20 * time.Millisecond
	// streamAfter is how long records must follow each other within maxHold before they are held back. So a single
	// write is applied at once.
	streamAfter = 50 * time.Millisecond
	// demandLasts is how long after a request no records are held back, because another one is likely to follow.
	demandLasts = 250 * time.Millisecond
	// finalPollTimeout is how long a batch waits, after its delay, for a fetch that is under way.
	finalPollTimeout = time.Millisecond
)

// feed takes records from Kafka or from the puller, and groups them into batches for the applier. It is not safe for
// concurrent use.
type feed struct {
	log        *commitlog.Log
	puller     *puller
	demand     *demand
	decode     func(commitlog.Record) entry
	onDiverged func(commitlog.Divergence)

	records    []commitlog.Record // not decoded yet
	entries    []entry            // the next batch
	size       int                // the bytes of entries, before they were decoded
	delayUntil time.Time          // a batch that has room left is held back until then
	streamFrom time.Time          // since then, records have come without a pause
	neededAt   time.Time          // when a request last needed them
	holdUntil  time.Time          // records that nobody needs are held back until then
	held       bool               // the current batch was held back
	pulledLast bool               // the last batch came from the puller
}

// next returns the records for the next transaction. It waits until there is at least one.
func (f *feed) next(ctx context.Context) ([]entry, error) {
	f.fillBatch()
	for len(f.entries) == 0 {
		if f.pulledLast {
			f.log.Wake() // Kafka is polled next, but must not block: the puller may have more.
		} else {
			f.fillPulled()
		}
		f.pulledLast = len(f.entries) > 0
		if f.pulledLast {
			break
		}
		if err := f.poll(ctx, 0); err != nil {
			return nil, err
		}
		if err := f.hold(ctx); err != nil {
			return nil, err
		}
		f.fillBatch()
	}
	if left := time.Until(f.delayUntil); left > 0 && len(f.records) == 0 {
		if !sleep.For(ctx, left) {
			return nil, ctx.Err()
		}
		// The records that arrived meanwhile are in two fetches: the one that was under way, and the next.
		for range 2 {
			if err := f.poll(ctx, finalPollTimeout); err != nil {
				return nil, err
			}
			f.fillBatch()
		}
	}
	batch := f.entries
	f.entries = nil
	f.size = 0
	return batch, nil
}

// applied notes that the transaction of the last batch, which began at the given time, has just ended.
func (f *feed) applied(began time.Time) {
	end := time.Now()
	f.holdUntil = end.Add(maxHold)
	if !f.held { // A held batch takes long although the machine is not busy, so it must not delay a request.
		f.delayUntil = end.Add(min(end.Sub(began), maxBatchDelay))
	}
	f.held = false
}

// hold collects more records while no request needs them, because one large transaction costs less than many small
// ones. It keeps fetching, so that it sees a record of the control topic at once, and so that a request need not wait
// for a broker.
func (f *feed) hold(ctx context.Context) error {
	f.demand.holding.Store(true)
	defer f.demand.holding.Store(false)
	if afterPause := time.Now().After(f.holdUntil); afterPause {
		f.streamFrom = time.Now()
	}
	for f.mayWait() {
		now := time.Now()
		if f.demand.take() {
			f.neededAt = now
		}
		unneeded := now.Sub(f.streamFrom) >= streamAfter && now.Sub(f.neededAt) >= demandLasts
		if !unneeded || !now.Before(f.holdUntil) {
			break
		}
		f.held = true
		if err := f.poll(ctx, f.holdUntil.Sub(now)); err != nil {
			return err
		}
	}
	return nil
}

// mayWait reports whether there are records, none of them is of the control topic, and a batch has room for more.
// Nothing waits while the puller is at work, since its records may be of the control topic too.
func (f *feed) mayWait() bool {
	if f.puller.active.Load() {
		return false
	}
	size := 0
	for _, rec := range f.records {
		if rec.Partition == commitlog.Control {
			return false
		}
		size += len(rec.Body)
	}
	return len(f.records) > 0 && len(f.records) < maxBatchRecords && size < maxBatchBytes
}

// fillBatch decodes records until the batch is full.
func (f *feed) fillBatch() {
	n := 0
	for ; n < len(f.records) && !f.batchFull(); n++ {
		f.size += len(f.records[n].Body)
		f.entries = append(f.entries, f.decode(f.records[n]))
	}
	clear(f.records[:n])
	f.records = f.records[n:]
}

// fillPulled fills an empty batch with the records that the puller offers. It ends after a CONFIG or a JOIN, which may
// change whose votes count for the later ones.
func (f *feed) fillPulled() {
	refused := map[dsv.Partition]bool{}
	for _, rec := range f.puller.offer() {
		if refused[rec.Partition] || !f.puller.claim(rec) {
			refused[rec.Partition] = true
			continue
		}
		e := f.decode(rec)
		e.pulled = true
		f.size += len(rec.Body)
		f.entries = append(f.entries, e)
		if f.batchFull() || e.body.GetConfig() != nil || e.body.GetJoin() != nil {
			return
		}
	}
}

// batchFull reports whether the batch takes no more records. A MARK ends a batch, because a checkpoint needs a snapshot
// as of that record.
func (f *feed) batchFull() bool {
	endsWithMark := len(f.entries) > 0 && f.entries[len(f.entries)-1].body.GetMark() != nil
	return endsWithMark || len(f.entries) >= maxBatchRecords || f.size >= maxBatchBytes
}

// poll adds the records of one fetch. It waits at most limit, or without a limit if that is 0.
func (f *feed) poll(ctx context.Context, limit time.Duration) error {
	wait := ctx
	if limit > 0 {
		var cancel context.CancelFunc
		wait, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	batch, err := f.log.Poll(wait)
	if err != nil {
		if ctx.Err() == nil && wait.Err() != nil {
			return nil
		}
		return fmt.Errorf("read the log: %w", err)
	}
	for _, d := range batch.Diverged {
		f.onDiverged(d)
	}
	f.records = append(f.records, batch.Records...)
	return nil
}
