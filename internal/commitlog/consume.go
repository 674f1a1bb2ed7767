package commitlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Cursor says where to continue reading one partition. The zero Cursor is the beginning.
type Cursor struct {
	Next    int64    // offset of the next record, or Oldest
	Epoch   int32    // leader epoch of the record before it; of no meaning if Next is 0
	TopicID [16]byte // of the topic it was read from; zero: not known yet
	Time    int64    // append time of the record before it; 0: not known
}

// Oldest, as Cursor.Next, starts at the oldest record that is left in a partition.
const Oldest = -2 // as in Kafka

// Record is one record of a partition. Records of a partition are delivered in
// order, without a gap, the void ones too.
type Record struct {
	Partition   dsv.Partition
	Offset      int64
	Epoch       int32 // leader epoch, for Cursor
	AppendTime  int64 // the broker's, in microseconds since 1970; its resolution is a millisecond
	Incarnation dsv.Incarnation
	Body        []byte // nil if void; the receiver owns it
}

// Divergence says that a partition differs from the one that was read before, or violates Kafka's guarantees, though
// its topic exists. Other nodes may still follow it. The partition has stopped: it does not resume by itself, and
// refuses appends.
type Divergence struct {
	Partition dsv.Partition
	Reason    string
	Begin     int64 // the log's first offset now, 0 if unknown: a reader below it was only lagging
}

// Batch is the result of one fetch. Its records are in order within each partition.
type Batch struct {
	Records  []Record
	Diverged []Divergence
}

const (
	// maxFailing is how long every fetch may fail before the partition counts as diverged. It is under a minute,
	// because status would then advise closing the log, which could not finish.
	maxFailing   = 45 * time.Second
	failingGap   = 10 * time.Second      // this long without an error resets that time
	errorBackoff = 50 * time.Millisecond // between two polls when the first brought errors only
)

// consumer is the reading half of a Log.
type consumer struct {
	mu         sync.Mutex
	suspects   map[dsv.Partition]string // why each has stopped; watchTopics decides whether it diverged or its topic is gone
	diverged   map[dsv.Partition]bool
	unreported []Divergence // those that Poll has not returned yet
	wake       func()       // ends the wait of the Poll under way
	woken      bool         // Poll is to return, also without a record

	suspended   map[dsv.Partition]*suspension
	skippedOnce map[dsv.Partition]bool // their cursors for Start are out of date
	resuming    bool                   // resumeLoop runs

	// Filled by Start, then used by Poll only.
	parts map[dsv.Partition]*partitionReader
}

// partitionReader is the progress of Poll in one partition.
type partitionReader struct {
	next    int64
	epoch   int32
	stopped bool
	last    int64     // append time of the record before next, which is read once more; 0: not known
	failing time.Time // since when each fetch has failed
	failed  time.Time // when the last one failed; zero after a successful one that the client library has delivered
}

// Start begins to read every partition from its cursor in from, or from its beginning if it has none. It does not
// block: the cursors are verified against the brokers in the background, and Poll reports a partition as diverged if
// its cursor is no longer in the log. If a cursor belongs to another topic, GoneTopics reports that topic. Start can be
// called only once.
func (l *Log) Start(from map[dsv.Partition]Cursor) error {
	c := &l.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case l.lifetime.Err() != nil:
		return ErrClosed
	case len(c.parts) > 0:
		return errors.New("commitlog: started before")
	}
	check, found := map[dsv.Partition]Cursor{}, maps.Clone(l.ids)
	for _, p := range l.cfg.all() {
		cur := from[p]
		topic, _, _ := l.cfg.topic(p)
		if cur.Next != Oldest {
			cur.Next = max(0, cur.Next-l.FirstOffset())
		}
		if cur.Next <= 0 {
			cur.Epoch = -1
		}
		c.parts[p] = &partitionReader{next: cur.Next, epoch: cur.Epoch, last: cur.Time}
		if cur.TopicID != found[topic] && cur.TopicID != [16]byte{} {
			l.ids[topic] = cur.TopicID
			l.health.refused.Store(true) // until watchTopics has checked
			l.health.requestCheck()
		}
		check[p] = cur
	}
	l.work.Go(func() { l.assign(check) })
	return nil
}

// suspect records why p cannot be read further, and has watchTopics decide whether it has diverged.
func (l *Log) suspect(p dsv.Partition, reason string) {
	l.consumer.mu.Lock()
	l.consumer.suspects[p] = reason
	l.consumer.mu.Unlock()
	l.health.requestCheck()
}

// diverge stops partitions for good.
func (c *consumer) diverge(reasons map[dsv.Partition]string, begins map[dsv.Partition]int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, reason := range reasons {
		if !c.diverged[p] {
			c.diverged[p] = true
			delete(c.suspended, p)
			c.unreported = append(c.unreported, Divergence{p, reason, begins[p]})
		}
	}
	if len(c.unreported) > 0 && c.wake != nil {
		c.wake()
	}
}

// Wake makes the Poll under way return, or else the next one.
func (l *Log) Wake() {
	l.consumer.mu.Lock()
	defer l.consumer.mu.Unlock()
	l.consumer.wakeLocked()
}

func (c *consumer) wakeLocked() {
	c.woken = true
	if c.wake != nil {
		c.wake()
	}
}

func (c *consumer) wasSkipped(p dsv.Partition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skippedOnce[p]
}

func (c *consumer) stopped(p dsv.Partition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.diverged[p]
}

// Poll blocks until a fetch brings something, and returns it. A Batch has the partitions in any order. It can be empty
// only after Wake or Skip. Only one goroutine may call Poll at a time.
//
// It returns ErrClosed, or the error of ctx.
func (l *Log) Poll(ctx context.Context) (Batch, error) {
	for l.lifetime.Err() == nil {
		l.seek()
		wait, cancel := context.WithCancel(ctx)
		l.consumer.beginWait(cancel)
		fetches := l.fetch(wait)
		cancel()
		l.decompressor.drained()
		var b Batch
		l.collect(fetches, &b)
		diverged, woken := l.consumer.endWait()
		b.Diverged = diverged
		if len(b.Records) > 0 || len(b.Diverged) > 0 || woken {
			return b, nil
		}
		if err := ctx.Err(); err != nil {
			return Batch{}, err
		}
		if fetches.IsClientClosed() {
			return Batch{}, ErrClosed
		}
		if fetches.NumRecords() == 0 {
			sleep.For(ctx, errorBackoff)
		}
	}
	return Batch{}, ErrClosed
}

// fetch waits for fetches until ctx ends, and then takes those that have arrived. So a reader that is woken all the
// time still gets Kafka's records.
func (l *Log) fetch(ctx context.Context) kgo.Fetches {
	if ctx.Err() != nil {
		ctx = nil // This asks the client library not to wait.
	}
	return l.cl.PollFetches(ctx)
}

// beginWait has wake called as soon as Poll has something else to return than records.
func (c *consumer) beginWait(wake func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake = wake
	if len(c.unreported) > 0 || c.woken {
		wake()
	}
}

// endWait returns the divergences that Poll has not returned yet, and whether it was woken.
func (c *consumer) endWait() (fresh []Divergence, woken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fresh, woken = c.unreported, c.woken
	c.unreported = nil
	c.woken = false
	c.wake = nil
	return fresh, woken
}

// collect adds the records of fetches to b, and stops the partitions that cannot be read further.
func (l *Log) collect(fetches kgo.Fetches, b *Batch) {
	b.Records = make([]Record, 0, fetches.NumRecords())
	for i := range fetches {
		for _, t := range fetches[i].Topics {
			for _, fp := range t.Partitions {
				p, ok := l.cfg.partition(t.Topic, fp.Partition)
				if !ok {
					continue // an error of the whole poll
				}
				if reason := l.collectPartition(p, t, fp, b); reason != "" {
					l.consumer.parts[p].stopped = true
					l.cl.RemoveConsumePartitions(map[string][]int32{t.Topic: {fp.Partition}})
					if s, _ := l.consumer.suspensionOf(p); s != nil {
						l.failResume(p, s, reason)
					} else {
						l.suspect(p, reason)
					}
				}
			}
		}
	}
}

// collectPartition adds the fetched records of one partition to b. It returns why the partition must stop, or "".
func (l *Log) collectPartition(p dsv.Partition, t kgo.FetchTopic, fp kgo.FetchPartition, b *Batch) string {
	suspended, reading := l.consumer.suspensionOf(p)
	at := l.consumer.parts[p]
	if at.stopped || !reading {
		return ""
	}
	if id := l.ids[t.Topic]; t.TopicID != id && t.TopicID != [16]byte{} {
		return "the topic was recreated"
	}
	for _, r := range fp.Records {
		if last := at.last; last > 0 && r.Offset == at.next-1 {
			if at.last = 0; r.Timestamp.UnixMicro() != last {
				return fmt.Sprintf("records lost: another one has taken the place of offset %d", r.Offset)
			}
			continue
		}
		if reason := at.admit(r); reason != "" {
			return reason
		}
		if suspended == nil {
			b.Records = append(b.Records, l.record(p, r))
			continue
		}
		resumed, reason := l.confirm(suspended, l.record(p, r))
		if reason != "" {
			return reason
		}
		if resumed {
			suspended = nil
		}
	}
	if fp.Err == nil || errors.Is(fp.Err, errDecompressLater) {
		at.failed = time.Time{}
		return ""
	}
	l.health.requestCheck()
	return at.fail(fp.Err, fp.HighWatermark == 0 && fp.LogStartOffset == 0) // both are 0 only if no fetch was answered
}

// admit advances past one record, or returns why that record cannot be the next one.
func (at *partitionReader) admit(r *kgo.Record) string {
	if at.next == Oldest {
		at.next = r.Offset
	}
	switch {
	case r.Offset > at.next:
		return fmt.Sprintf("a gap: offset %d follows where %d was expected", r.Offset, at.next)
	case r.Offset < at.next:
		return fmt.Sprintf("a regression: offset %d follows where %d was expected", r.Offset, at.next)
	case r.LeaderEpoch < at.epoch:
		return fmt.Sprintf("a regression: leader epoch %d at offset %d after epoch %d", r.LeaderEpoch, r.Offset, at.epoch)
	case r.Attrs.TimestampType() != 1:
		return fmt.Sprintf("the record at offset %d has no append time of the broker: message.timestamp.type is not LogAppendTime", r.Offset)
	}
	at.next, at.epoch, at.failed = r.Offset+1, r.LeaderEpoch, time.Time{}
	return ""
}

// fail evaluates the error of a fetch, and returns a reason if the partition must stop. An error that indicates data
// loss stops it at once, and any other when it persists. The exception is a broker that is unreachable, has a bad
// certificate, refuses this node or lacks the topic (which watchTopics checks). That says nothing about the log's
// content and is fixed from outside, so the partition is just not read meanwhile.
func (at *partitionReader) fail(err error, noFetch bool) string {
	switch _, lost := errors.AsType[*kgo.ErrDataLoss](err); {
	case lost:
		return "records lost: " + err.Error()
	case errors.Is(err, kgo.ErrMaxDecompress):
		return fmt.Sprintf("the batch at offset %d is compressed, and damaged or larger than 1 MiB: no node has written it", at.next)
	case errors.Is(err, kerr.OffsetOutOfRange): // a stale leader says so too, but while a node waited to find out, others could read and write past the loss
		return fmt.Sprintf("records lost: offset %d, where to go on, is not in the log", at.next)
	case noFetch, errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.UnknownTopicID):
		return ""
	case time.Since(at.failed) > failingGap: // the client library does not deliver empty fetches
		at.failing = time.Now()
	}
	if at.failed = time.Now(); time.Since(at.failing) < maxFailing {
		return ""
	}
	return fmt.Sprintf("offset %d cannot be read: %s", at.next, err)
}

// record decrypts one Kafka record.
func (l *Log) record(p dsv.Partition, r *kgo.Record) Record {
	rec := Record{Partition: p, Offset: l.FirstOffset() + r.Offset, Epoch: r.LeaderEpoch, AppendTime: r.Timestamp.UnixMicro()}
	if !r.Attrs.IsControl() && len(r.Key) == 0 && len(r.Headers) == 0 {
		rec.Incarnation, rec.Body = l.seal.open(r.Topic, r.Partition, r.Value)
	}
	return rec
}
