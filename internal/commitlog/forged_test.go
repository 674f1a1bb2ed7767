package commitlog_test

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/commitlog"
)

// Whoever may write to Kafka can fence any producer id with one record, also ids that are not given out yet.
func TestRecordsHaveNoProducerID(t *testing.T) {
	w := newWorld(t)
	w.start().append(0, "x")
	if r := w.raw(kgo.ConsumeTopics(w.cfg.Cluster + ".log")).PollFetches(ctx(t)).Records()[0]; r.ProducerID >= 0 {
		t.Errorf("producer %d", r.ProducerID)
	}
}

// The smallest records take thirty times their bytes in memory.
func TestABrokerIgnoresTheFetchLimit(t *testing.T) {
	const n = 1_000_000
	w := embedded(t, commitlog.BrokerConfig{Memory: true})
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	batch := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, Attributes: 8, LastOffsetDelta: n - 1, ProducerID: -1, ProducerEpoch: -1, NumRecords: n}
	for i := range int64(n) {
		body := append(binary.AppendVarint([]byte{0, 0}, i), 1, 1, 0)
		batch.Records = append(binary.AppendVarint(batch.Records, int64(len(body))), body...)
	}
	batch.Length = int32(49 + len(batch.Records))
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	w.broker.Fake().ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		resp, from, p := r.ResponseKind().(*kmsg.FetchResponse), r.(*kmsg.FetchRequest).Topics[0], kmsg.NewFetchResponseTopicPartition()
		p.Partition, p.HighWatermark, p.RecordBatches = from.Partitions[0].Partition, n, raw
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: from.Topic, TopicID: from.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
		return resp, nil, true
	})
	l := w.open()
	_ = l.Start(nil)
	soon, cancel := context.WithTimeout(ctx(t), 5*time.Second)
	defer cancel()
	if b, _ := l.Poll(soon); len(b.Records) > 0 {
		t.Errorf("an answer of %d MiB gave %d records", len(raw)>>20, len(b.Records))
	}
}
