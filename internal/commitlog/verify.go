package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/sleep"
)

// ListOffsets asks for these instead of a time.
const (
	latest   = -1 // the high watermark
	earliest = -2 // the first offset kept
)

var errNoAnswer = errors.New("commitlog: the broker does not answer for the partition")

// assign checks the place in each partition against its leader and begins to
// read there. The client library would check part of this by itself, but it
// moves a place that is beyond the end, and takes an epoch that no broker knows
// for a good sign.
func (l *Log) assign(from map[dsv.Partition]Cursor) {
	for {
		good := map[string]map[int32]kgo.Offset{}
		ps, cursors := slices.Sorted(maps.Keys(from)), maps.Clone(from)
		var mu sync.Mutex
		lists.AtOnce(ps, func(_ int, p dsv.Partition) { // Kafka may be far
			at, reason, err := l.verify(p, cursors[p])
			if err != nil {
				l.health.doubt() // asked again below, unless the topic is gone
				return
			}
			mu.Lock()
			defer mu.Unlock()
			delete(from, p)
			if topic, part, _ := l.cfg.topic(p); reason != "" {
				l.suspect(p, reason)
			} else {
				if good[topic] == nil {
					good[topic] = map[int32]kgo.Offset{}
				}
				good[topic][part] = kgo.NewOffset().At(at).WithEpoch(cursors[p].Epoch)
			}
		})
		l.cl.AddConsumePartitions(good)
		if len(from) == 0 || l.Gone() != "" || !sleep.For(l.life, retryPause) {
			return
		}
	}
}

// verify returns why the place cur is not in p any more, "" if it is, and where to begin to read: one record
// before, if that is known and still there. A log that lost its end may have grown beyond cur since.
func (l *Log) verify(p dsv.Partition, cur Cursor) (at int64, reason string, err error) {
	if cur.Next == Oldest {
		return cur.Next, "", nil
	}
	ctx, cancel := context.WithTimeout(l.life, 3*requestTimeout) // three requests, and perhaps their connections
	defer cancel()
	if cur.Next > 0 && cur.Epoch >= 0 {
		if reason, err := l.verifyEpoch(ctx, p, cur); reason != "" || err != nil {
			return 0, reason, err
		}
	}
	start, err := l.listOffset(ctx, p, earliest)
	if err != nil {
		return 0, "", err
	}
	end, err := l.listOffset(ctx, p, latest)
	switch {
	case err != nil:
		return 0, "", err
	case cur.Next < start:
		return 0, fmt.Sprintf("records lost: the log begins at offset %d, behind %d, where to go on", start, cur.Next), nil
	case cur.Next > end:
		return 0, fmt.Sprintf("records lost: the log ends at offset %d, before %d, where to go on", end, cur.Next), nil
	case cur.Next > start && cur.Time > 0:
		return cur.Next - 1, "", nil
	}
	return cur.Next, "", nil
}

// verifyEpoch asks the leader where the epoch of the last record read ended.
func (l *Log) verifyEpoch(ctx context.Context, p dsv.Partition, cur Cursor) (string, error) {
	topic, part, _ := l.cfg.topic(p)
	ends, err := l.adm.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{topic: {part: cur.Epoch}})
	switch end, ok := ends[topic][part]; {
	case !ok:
		return "", errors.Join(errNoAnswer, err)
	case end.Err != nil:
		return "", end.Err
	case end.EndOffset < 0:
		return fmt.Sprintf("records lost: the leader does not know leader epoch %d, in which offset %d was read", cur.Epoch, cur.Next-1), nil
	case end.EndOffset < cur.Next:
		return fmt.Sprintf("records lost: leader epoch %d ends at offset %d, before %d, where to go on", cur.Epoch, end.EndOffset, cur.Next), nil
	}
	return "", nil
}

// listOffset asks the leader of p for one of its offsets.
func (l *Log) listOffset(ctx context.Context, p dsv.Partition, what int64) (int64, error) {
	topic, part, _ := l.cfg.topic(p)
	req := kmsg.NewPtrListOffsetsRequest()
	rp := kmsg.ListOffsetsRequestTopicPartition{Partition: part, CurrentLeaderEpoch: -1, Timestamp: what, MaxNumOffsets: 1}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{rp}}}
	resp, err := req.RequestWith(ctx, l.cl)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errNoAnswer
	}
	end := resp.Topics[0].Partitions[0]
	return end.Offset, kerr.ErrorForCode(end.ErrorCode)
}

// EndOffset asks the leader of p for its end: every record acknowledged before
// the call has a lower offset, unless the leader has been deposed and does not
// know yet. It tries until ctx ends.
//
// Errors: ErrPartition, ErrSilent at once, ErrClosed, or that of ctx with the
// last refusal.
func (l *Log) EndOffset(ctx context.Context, p dsv.Partition) (int64, error) {
	return l.offset(ctx, p, latest)
}

// Begin is EndOffset for the oldest record that is left in p, or the end if there is none.
func (l *Log) Begin(ctx context.Context, p dsv.Partition) (int64, error) {
	begin, err := l.offset(ctx, p, earliest)
	if err == nil {
		l.health.begins.Store(p, begin)
	}
	return begin, err
}

// Span is the Begin and the EndOffset of a partition.
type Span struct{ Begin, End int64 }

// Spans returns that of each of ps, in their order. It asks for all at the same time: there may be a thousand, and Kafka may be far.
func (l *Log) Spans(ctx context.Context, ps ...dsv.Partition) ([]Span, error) {
	spans, errs := make([]Span, len(ps)), make([]error, len(ps))
	lists.AtOnce(ps, func(i int, p dsv.Partition) {
		if spans[i].Begin, errs[i] = l.Begin(ctx, p); errs[i] == nil {
			spans[i].End, errs[i] = l.EndOffset(ctx, p)
		}
	})
	return spans, cmp.Or(errs...)
}

func (l *Log) offset(ctx context.Context, p dsv.Partition, what int64) (int64, error) {
	if _, _, ok := l.cfg.topic(p); !ok {
		return 0, ErrPartition
	}
	for {
		if l.life.Err() != nil {
			return 0, ErrClosed
		}
		if l.Silent(p) {
			return 0, ErrSilent
		}
		at, err := l.listOffset(ctx, p, what)
		if err == nil {
			return l.First() + at, nil
		}
		if !sleep.For(ctx, retryPause/5) {
			return 0, fmt.Errorf("commitlog: offset: %w", errors.Join(ctx.Err(), err))
		}
	}
}

// FromOldest returns the cursors with which Start reads all that is left in the log.
func (l *Log) FromOldest() map[dsv.Partition]Cursor {
	from := map[dsv.Partition]Cursor{}
	for _, p := range l.cfg.all() {
		from[p] = Cursor{Next: Oldest}
	}
	return from
}

// LastBegin is what Inspect or Begin has last heard of where p begins, First before that.
func (l *Log) LastBegin(p dsv.Partition) int64 {
	if begin, ok := l.health.begins.Load(p); ok {
		return begin.(int64)
	}
	return l.First()
}

// Trim deletes the records of p before an offset that is after Begin. Some of them may come back
// when a broker is killed.
//
// Errors: ErrRefused if this process lacks the right, or those of the brokers.
func (l *Log) Trim(ctx context.Context, p dsv.Partition, before int64) error {
	topic, part, _ := l.cfg.topic(p)
	var at kadm.Offsets
	at.AddOffset(topic, part, before-l.First(), -1)
	answers, err := l.adm.DeleteRecords(ctx, at)
	if err == nil {
		err = answers[topic][part].Err
	}
	if err == nil {
		l.health.begins.Store(p, before)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return notAllowed("Delete on topic " + topic)
	}
	return err
}
