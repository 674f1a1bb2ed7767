package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	latest             = -1               // the timestamp with which ListOffsets requests the high watermark
	earliest           = -2               // and the one for the first offset that is kept
	staleLeaderTimeout = 10 * time.Second // a stale leader may respond for this long
)

var errNoResponse = errors.New("commitlog: the broker does not answer for the partition")

// assign verifies the cursor of each partition with its leader, and begins to read there. The client library would do
// part of this itself, but it moves an offset that is beyond the end, and accepts a leader epoch that no broker knows.
func (l *Log) assign(from map[dsv.Partition]Cursor) {
	for began, noResponseAt := time.Now(), map[dsv.Partition]time.Time{}; ; { // noResponseAt: when the leader last failed to respond
		good := map[string]map[int32]kgo.Offset{l.cfg.logTopic(): {}, l.cfg.controlTopic(): {}}
		verify := l.verifier(from)
		for p, cur := range from {
			if l.consumer.wasSkipped(p) { // resumeLoop takes over.
				delete(from, p)
				continue
			}
			at, reason, sure := verify(p, cur)
			if reason == "" {
				noResponseAt[p] = time.Now()
			}
			if !sure && time.Since(cmp.Or(noResponseAt[p], began)) < staleLeaderTimeout {
				l.health.requestCheck() // retried below, unless the topic is gone
				continue
			}
			delete(from, p)
			if topic, part, _ := l.cfg.topic(p); reason != "" {
				l.suspect(p, reason)
			} else {
				good[topic][part] = kgo.NewOffset().At(at).WithEpoch(cur.Epoch)
			}
		}
		maps.DeleteFunc(good, func(_ string, parts map[int32]kgo.Offset) bool { return len(parts) == 0 })
		l.cl.AddConsumePartitions(good)
		if len(from) == 0 {
			return
		}
		l.lookUpLeaders(maps.Keys(from))
		if !sleep.For(l.lifetime, retryInterval) {
			return
		}
	}
}

// hasEpoch reports whether the cursor follows a record whose leader epoch is known.
func (c Cursor) hasEpoch() bool { return c.Next > 0 && c.Epoch >= 0 }

// verifier queries the leaders about some cursors, and returns a function that verifies one of them. The function's
// reason says why cur is no longer in p, or is "". sure is false if the leader did not respond, or may be stale. at is
// where to begin reading: one record before cur, if that record is known and still there. Reading it again reveals a
// log that lost its end and has since grown beyond cur.
func (l *Log) verifier(from map[dsv.Partition]Cursor) func(p dsv.Partition, cur Cursor) (at int64, reason string, sure bool) {
	var ps []dsv.Partition
	var request kadm.OffsetForLeaderEpochRequest
	for p, cur := range from {
		if cur.Next != Oldest {
			ps = append(ps, p)
		}
		if topic, part, _ := l.cfg.topic(p); cur.hasEpoch() {
			request.Add(topic, part, cur.Epoch)
		}
	}
	var epochs kadm.OffsetsForLeaderEpochs // where the epoch of the last record read ended
	if len(request) > 0 {
		ctx, cancel := context.WithTimeout(l.lifetime, listTimeout)
		defer cancel()
		epochs, _ = l.adm.OffsetForLeaderEpoch(ctx, request)
	}
	starts, _ := l.listOffsets(l.lifetime, earliest, ps)
	ends, _ := l.listOffsets(l.lifetime, latest, ps)
	return func(p dsv.Partition, cur Cursor) (int64, string, bool) {
		topic, part, _ := l.cfg.topic(p)
		epoch, answered := epochs[topic][part]
		start, hasStart := starts[p]
		end, hasEnd := ends[p]
		switch asked := cur.hasEpoch(); {
		case cur.Next == Oldest:
		case asked && (!answered || epoch.Err != nil) || !hasStart || !hasEnd:
			return 0, "", false
		case asked && epoch.EndOffset < 0: // a stale leader says so too
			return 0, fmt.Sprintf("records lost: the leader does not know leader epoch %d, in which offset %d was read", cur.Epoch, cur.Next-1), false
		case asked && epoch.EndOffset < cur.Next:
			return 0, fmt.Sprintf("records lost: leader epoch %d ends at offset %d, before %d, where to go on", cur.Epoch, epoch.EndOffset, cur.Next), true
		case cur.Next < start-l.FirstOffset():
			return 0, fmt.Sprintf("records lost: the log begins at offset %d, behind %d, where to go on", start-l.FirstOffset(), cur.Next), true
		case cur.Next > end-l.FirstOffset():
			return 0, fmt.Sprintf("records lost: the log ends at offset %d, before %d, where to go on", end-l.FirstOffset(), cur.Next), asked // without that query, the leader may be stale
		case cur.Next > start-l.FirstOffset() && cur.Time > 0:
			return cur.Next - 1, "", true
		}
		return cur.Next, "", true
	}
}

// listTimeout bounds a request for offsets, including any connection that it needs.
const listTimeout = 2 * requestTimeout

// listOffsets requests the earliest or latest offset of each of ps. It leaves out the partitions for which it gets
// none, and then also returns an error. Each leader gets one request, because there may be a thousand partitions, and
// before each request the client library may fetch the metadata of all.
func (l *Log) listOffsets(ctx context.Context, what int64, ps []dsv.Partition) (_ map[dsv.Partition]int64, err error) {
	offsets, parts := map[dsv.Partition]int64{}, map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	if len(ps) == 0 {
		return offsets, nil
	}
	for _, p := range ps {
		topic, part, _ := l.cfg.topic(p)
		parts[topic] = append(parts[topic], kmsg.ListOffsetsRequestTopicPartition{Partition: part, CurrentLeaderEpoch: -1, Timestamp: what, MaxNumOffsets: 1})
	}
	req := kmsg.NewPtrListOffsetsRequest()
	for topic, list := range parts {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: list})
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, l.cl)
	for _, t := range cmp.Or(resp, new(kmsg.ListOffsetsResponse)).Topics {
		for _, o := range t.Partitions {
			if p, ok := l.cfg.partition(t.Topic, o.Partition); ok && o.ErrorCode == 0 {
				if offsets[p] = l.FirstOffset() + o.Offset; what == earliest {
					l.health.begins.Store(p, offsets[p])
				}
			}
			err = cmp.Or(err, kerr.ErrorForCode(o.ErrorCode))
		}
	}
	if slices.ContainsFunc(ps, func(p dsv.Partition) bool { _, listed := offsets[p]; return !listed }) {
		err = cmp.Or(err, errNoResponse)
	}
	return offsets, err
}

// EndOffset asks the leader of p for its end offset. Every record acknowledged before the call has a lower offset,
// unless the leader is stale and does not know it yet. EndOffset retries until ctx ends.
//
// It fails with ErrUnresponsive at once, with ErrClosed, or with the error of ctx and the last refusal.
func (l *Log) EndOffset(ctx context.Context, p dsv.Partition) (int64, error) {
	ends, err := l.offsets(ctx, latest, p)
	return ends[p], err
}

// Span is the range of offsets that a partition still has. Begin is that of its oldest record, or equals End if it has
// none. End is its EndOffset.
type Span struct{ Begin, End int64 }

// Spans returns the Span of each of ps, in their order. It takes two round trips for all of them.
func (l *Log) Spans(ctx context.Context, ps ...dsv.Partition) ([]Span, error) {
	begins, err := l.offsets(ctx, earliest, ps...)
	if err != nil {
		return nil, err
	}
	ends, err := l.offsets(ctx, latest, ps...)
	return lists.Map(ps, func(p dsv.Partition) Span { return Span{begins[p], ends[p]} }), err
}

// AwaitSpans is Spans for a caller that would rather wait than fail: it retries while a leader is unresponsive, until
// ctx ends. It still fails at once if Kafka refuses this process, or if there are GoneTopics.
func (l *Log) AwaitSpans(ctx context.Context, ps ...dsv.Partition) ([]Span, error) {
	for {
		spans, err := l.Spans(ctx, ps...)
		temporary := errors.Is(err, ErrUnresponsive) && !l.health.refused.Load() && l.GoneTopics() == ""
		if !temporary || !sleep.For(ctx, retryInterval/5) {
			return spans, err
		}
	}
}

// Ends is EndOffset for all partitions, without retries. It skips those that are unresponsive, or whose leaders do not
// respond before ctx ends.
func (l *Log) Ends(ctx context.Context) map[dsv.Partition]int64 {
	ends, _ := l.listOffsets(ctx, latest, slices.DeleteFunc(l.cfg.all(), l.Unresponsive)) // the client would wait for an unresponsive broker past any deadline
	return ends
}

func (l *Log) offsets(ctx context.Context, what int64, ps ...dsv.Partition) (map[dsv.Partition]int64, error) {
	for l.lifetime.Err() == nil {
		if slices.ContainsFunc(ps, l.Unresponsive) {
			return nil, ErrUnresponsive
		}
		var offsets map[dsv.Partition]int64
		var err error
		listCtx, done := context.WithCancel(ctx) // the client would wait for a broker that becomes unresponsive past any deadline
		go func() { offsets, err = l.listOffsets(ctx, what, ps); done() }()
		if <-listCtx.Done(); ctx.Err() != nil {
			return nil, fmt.Errorf("commitlog: offset: %w", ctx.Err())
		} else if err == nil {
			return offsets, nil
		}
		if !sleep.For(ctx, retryInterval/5) {
			return nil, fmt.Errorf("commitlog: offset: %w", errors.Join(ctx.Err(), err))
		}
	}
	return nil, ErrClosed
}

// FromOldest returns the cursors with which Start reads all that is left in the log.
func (l *Log) FromOldest() map[dsv.Partition]Cursor {
	from := map[dsv.Partition]Cursor{}
	for _, p := range l.cfg.all() {
		from[p] = Cursor{Next: Oldest}
	}
	return from
}

// LastBegin returns the last Span.Begin of p that this process has learned, or FirstOffset if there is none yet.
func (l *Log) LastBegin(p dsv.Partition) int64 {
	if begin, ok := l.health.begins.Load(p); ok {
		return begin.(int64)
	}
	return l.FirstOffset()
}

// Trim deletes the records of p before an offset that is after its Span.Begin. Some of them may come back
// when a broker is killed.
//
// Errors: ErrRefused if this process lacks the right or there is a TrimProblem, or those of the brokers.
func (l *Log) Trim(ctx context.Context, p dsv.Partition, before int64) error {
	if hook.FailPoint(hook.LogTrim) {
		return hook.ErrDropped
	}
	if err := l.TrimProblem(); err != nil {
		return err
	}
	topic, part, _ := l.cfg.topic(p)
	var at kadm.Offsets
	at.AddOffset(topic, part, before-l.FirstOffset(), -1)
	answers, err := l.adm.DeleteRecords(ctx, at)
	if err = cmp.Or(err, answers[topic][part].Err); err == nil {
		l.health.begins.Store(p, before)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return notAllowed("Delete on topic " + topic)
	}
	return err
}
