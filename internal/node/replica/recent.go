package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// maxRecentBytes bounds the recent records of all partitions together, and maxRecentControlBytes those of the
	// control topic. The limits are separate, so that no flood of writes evicts a revocation.
	maxRecentBytes        = 32 << 20
	maxRecentControlBytes = 4 << 20
	// minRecentBytes stay although all members have applied them, because a crash can undo the newest records.
	minRecentBytes = 1 << 20
	// recordOverhead is the memory that a record takes besides its bytes.
	recordOverhead = 48

	// maxPullBytes bounds the records in the answer to one pull, besides the last of them.
	maxPullBytes = 1 << 20
	// MaxPullRecords bounds their number.
	MaxPullRecords = 1024
	// maxPullWait is how long a pull waits for a first record at most.
	maxPullWait = 500 * time.Millisecond
)

// RecentRecords keeps the newest applied records in memory, and serves them to members that pull.
type RecentRecords struct {
	partitions *Partitions

	mu        sync.Mutex
	windows   map[dsv.Partition]*window
	dataBytes int           // of all windows but that of the control topic
	added     chan struct{} // is closed with the next records; nil while nobody waits
}

// window has the recent records of one partition, without a gap.
type window struct {
	records [][]byte // each a wire.LogRecord that is never changed
	bytes   int
	applied int64    // the offset of the newest applied record
	digest  [32]byte // of the state after it
}

func (w *window) first() int64 { return w.applied + 1 - int64(len(w.records)) }

// load begins each window at the head of its partition.
func (rr *RecentRecords) load() {
	rr.windows = map[dsv.Partition]*window{}
	for _, p := range rr.partitions.all {
		head := p.currentHead()
		rr.windows[p.id] = &window{applied: head.Offset, digest: head.Digest}
	}
}

// add takes applied records, and the head after each of them.
func (rr *RecentRecords) add(records []commitlog.Record, heads []meta.Head) {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	for i := range records {
		rec := &records[i]
		w := rr.windows[rec.Partition]
		encoded := wire.Marshal(&wire.LogRecord{
			Partition:    uint32(rec.Partition),
			Offset:       rec.Offset,
			Epoch:        rec.Epoch,
			AppendTimeUs: rec.AppendTime,
			Incarnation:  rec.Incarnation[:],
			Body:         rec.Body,
			DigestBefore: w.digest[:],
			DigestAfter:  heads[i].Digest[:],
		})
		w.records = append(w.records, encoded)
		w.applied = rec.Offset
		w.digest = heads[i].Digest
		rr.account(rec.Partition, len(encoded)+recordOverhead)
	}
	rr.evict()
	if rr.added != nil {
		close(rr.added)
		rr.added = nil
	}
}

func (rr *RecentRecords) account(p dsv.Partition, bytes int) {
	rr.windows[p].bytes += bytes
	if p != commitlog.Control {
		rr.dataBytes += bytes
	}
}

func (rr *RecentRecords) dropOldest(p dsv.Partition) {
	w := rr.windows[p]
	rr.account(p, -len(w.records[0])-recordOverhead)
	w.records[0] = nil
	w.records = w.records[1:]
}

// evict enforces the limits. It takes from the largest partition, so that a busy one leaves the others alone.
func (rr *RecentRecords) evict() {
	for rr.windows[commitlog.Control].bytes > maxRecentControlBytes {
		rr.dropOldest(commitlog.Control)
	}
	bySize := func(a, b *partitionState) int { return cmp.Compare(rr.windows[a.id].bytes, rr.windows[b.id].bytes) }
	for rr.dataBytes > maxRecentBytes {
		largest := slices.MaxFunc(rr.partitions.data, bySize).id
		w := rr.windows[largest]
		for keep := w.bytes * 15 / 16; w.bytes > keep; { // One search then pays for many records.
			rr.dropOldest(largest)
		}
	}
}

// release drops the records up to an offset that all members have applied.
func (rr *RecentRecords) release(p dsv.Partition, offset int64) {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	w := rr.windows[p]
	for w.bytes > minRecentBytes/len(rr.windows) && w.first() <= offset {
		rr.dropOldest(p)
	}
}

// ServePull answers another member's pull, as soon as there is a record for it or its wait is over.
func (rr *RecentRecords) ServePull(ctx context.Context, q *wire.Pull) (*wire.Pulled, error) {
	for _, wanted := range q.GetRanges() {
		if rr.partitions.find(wanted.GetPartition()) == nil {
			return nil, dsv.Invalid("partition", "does not exist")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(q.GetWaitMs())*time.Millisecond, maxPullWait))
	defer cancel()
	for {
		answer, added := rr.read(q)
		if added == nil || ctx.Err() != nil {
			return answer, nil
		}
		select {
		case <-added:
		case <-ctx.Done():
		}
	}
}

// read returns the answer to a pull. If that has no record, it also returns a channel that is closed with the next.
func (rr *RecentRecords) read(q *wire.Pull) (*wire.Pulled, <-chan struct{}) {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	answer := new(wire.Pulled)
	var bytes, count int
	for _, wanted := range q.GetRanges() {
		p := rr.partitions.find(wanted.GetPartition())
		w := rr.windows[p.id]
		got := &wire.PulledRange{Applied: w.applied, ReadsKafka: rr.partitions.readsKafka(p), Evicted: wanted.GetFrom() < w.first()}
		answer.Ranges = append(answer.Ranges, got)
		if got.Evicted || wanted.GetFrom() > w.applied || !rr.partitions.hasLog(p) {
			continue
		}
		for _, rec := range w.records[wanted.GetFrom()-w.first():] {
			if bytes >= maxPullBytes || count >= MaxPullRecords || uint32(len(got.Records)) >= wanted.GetLimit() {
				break
			}
			got.Records = append(got.Records, rec)
			bytes += len(rec)
			count++
		}
	}
	if count > 0 {
		return answer, nil
	}
	if rr.added == nil {
		rr.added = make(chan struct{})
	}
	return answer, rr.added
}
