package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/sleep"
)

const (
	// applyAtOnce is how many records one store transaction applies at most. As many are
	// applied without a pause.
	applyAtOnce = 1024
	// decodeAtOnce is how many bytes of records are decoded at a time, beside the last record. Whoever
	// has the log key can write records that take seventy times as much memory once decoded.
	decodeAtOnce = 1 << 20
	// maxPause is the longest pause between two transactions. A pause is as long as the
	// transaction before it took. So a busy machine makes fewer and larger transactions,
	// which cost less.
	maxPause = 10 * time.Millisecond
	// lastPoll is how long the end of a pause waits for a fetch that is under way.
	lastPoll = time.Millisecond
)

// feed reads the log and holds the records that are not applied yet. Only the apply loop
// uses it.
type feed struct {
	r          *Replica
	records    []commitlog.Record // not decoded yet
	entries    []entry            // for the next transaction
	size       int                // bytes of entries, before they were decoded
	pauseUntil time.Time          // the next transaction begins no earlier
}

// next returns the records for the next transaction. It waits until there are some.
func (f *feed) next(ctx context.Context) ([]entry, error) {
	f.decode()
	for len(f.entries) == 0 {
		if err := f.poll(ctx, 0); err != nil {
			return nil, err
		}
	}
	if left := time.Until(f.pauseUntil); left > 0 && len(f.records) == 0 {
		if !sleep.For(ctx, left) {
			return nil, ctx.Err()
		}
		for range 2 { // what came meanwhile: the answer of the fetch that was under way, and that of the next one
			if err := f.poll(ctx, lastPoll); err != nil {
				return nil, err
			}
		}
	}
	out := f.entries
	f.entries, f.size = nil, 0
	return out, nil
}

// decode decodes records for the next transaction, as long as there is room in it. A MARK is the last
// one: nodes keep the state as of there.
func (f *feed) decode() {
	n := 0
	ends := func() bool { return len(f.entries) > 0 && f.entries[len(f.entries)-1].m.GetMark() != nil }
	for ; n < len(f.records) && len(f.entries) < applyAtOnce && f.size < decodeAtOnce && !ends(); n++ {
		f.size += len(f.records[n].Body)
		f.entries = append(f.entries, f.r.decode(f.records[n]))
	}
	clear(f.records[:n])
	f.records = f.records[n:]
}

// poll adds the records of one fetch. It waits at most d, or without limit if d is 0.
func (f *feed) poll(ctx context.Context, d time.Duration) error {
	wait := ctx
	if d > 0 {
		var cancel context.CancelFunc
		wait, cancel = context.WithTimeout(ctx, d)
		defer cancel()
	}
	batch, err := f.r.cfg.Log.Poll(wait)
	if err != nil {
		if ctx.Err() == nil && wait.Err() != nil {
			return nil
		}
		return fmt.Errorf("read the log: %w", err)
	}
	for _, d := range batch.Diverged {
		p, reason := f.r.part(d.Partition), &d.Reason
		if d.Begin > max(p.headNow().Offset+1, f.r.cfg.Log.First()) {
			reason = &trimmed
		}
		p.diverged.Store(reason)
		f.r.leaveEnded()
		f.r.cfg.Logger.Error("the log no longer matches what this node has applied; the partition stops", "partition", d.Partition, "reason", d.Reason)
	}
	f.records = append(f.records, batch.Records...)
	f.decode()
	return nil
}
