package audit

import "context"

// Batch collects the entries of the fetches that one goroutine serves in a row for one gateway, so that they share one
// write. Its owner must hold back each response until Commit has returned nil. The zero Batch is empty.
type Batch struct {
	log     *Log
	entries []Entry
}

type batchKey struct{}

// WithBatch returns a context that carries b.
func WithBatch(ctx context.Context, b *Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}

// RecordOrBatch is Record, unless it can leave the entries to the Batch that ctx carries. With Config.Sync it never
// does, because the fetches are then slow enough to be served concurrently, and share a sync.
func (l *Log) RecordOrBatch(ctx context.Context, entries ...Entry) error {
	b, _ := ctx.Value(batchKey{}).(*Batch)
	if b == nil || l == nil || l.cfg.Sync || l.writer.err() != nil {
		return l.Record(entries...)
	}
	b.log = l
	b.entries = append(b.entries, entries...)
	return nil
}

// Commit records the entries as [Log.Record] does, and empties the batch. After an error they do not count as missed,
// since the owner serves the fetches again.
func (b *Batch) Commit() error {
	err := b.log.record(b.entries)
	clear(b.entries)
	b.entries = b.entries[:0]
	return err
}
