// Package faults breaks the embedded broker on purpose, and lends attackers the libraries that only one package may import.
package faults

import (
	"context"
	"crypto/tls"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
)

// DropProduceAcks makes the next n produce requests succeed and tell their
// client that they timed out.
func DropProduceAcks(b *Broker, n int) {
	b.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.RequestTimedOut, Count: n})
}

// FailProduce makes the next n produce requests fail with an error; nothing is appended.
func FailProduce(b *Broker, n int) {
	b.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.OutOfOrderSequenceNumber, Count: n})
}

// FetchErrors are errors of a fetch that indicate no loss. The client library passes the first two on, and hides the
// third.
var FetchErrors = []*kerr.Error{kerr.UnknownServerError, kerr.UnknownTopicID, kerr.KafkaStorageError}

// FailFetches answers each fetch with an error, until end is called.
func FailFetches(b *Broker, err *kerr.Error) (end func()) {
	return refuse(b, err, kmsg.Fetch)
}

// HideTopics makes the broker know no topic, like one that has just started, until end is called.
func HideTopics(b *Broker) (end func()) {
	return refuse(b, kerr.UnknownTopicOrPartition, kmsg.Metadata, kmsg.Fetch)
}

// HideTopic is HideTopics for those with these names. Others can be made and used.
func HideTopic(b *Broker, topics ...string) (end func()) {
	var each []kfake.Fault
	for _, topic := range topics {
		each = append(each, kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata, kmsg.Fetch}, Topic: topic, Err: kerr.UnknownTopicOrPartition, Count: -1})
	}
	return b.Fake().Fault(each...).Remove
}

// RemoveLeaders leaves the partitions with these numbers without a leader in each topic, until end is called. The
// broker keeps responding, like one that is back from a crash and waits for a replica that has all records.
func RemoveLeaders(b *Broker, partitions ...int32) (end func()) {
	ofLeader := []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch}
	return b.Fake().Fault(
		kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Partitions: partitions, Err: kerr.LeaderNotAvailable, Count: -1},
		kfake.Fault{Keys: ofLeader, Partitions: partitions, Err: kerr.NotLeaderForPartition, Count: -1},
	).Remove
}

// FailDescribeConfigs makes the broker report no settings of topics, until end is called.
func FailDescribeConfigs(b *Broker) (end func()) {
	return refuse(b, kerr.UnknownServerError, kmsg.DescribeConfigs)
}

// DenyTopic lets nobody see or read a topic, until end is called.
func DenyTopic(b *Broker, topic string) (end func()) {
	return b.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata, kmsg.Fetch}, Topic: topic, Err: kerr.TopicAuthorizationFailed, Count: -1}).Remove
}

func refuse(b *Broker, err *kerr.Error, requests ...kmsg.Key) (end func()) {
	return b.Fake().Fault(kfake.Fault{Keys: requests, Err: err, Count: -1}).Remove
}

// FirstOffset returns the offset of the oldest record that is left in a partition.
func FirstOffset(ctx context.Context, l *commitlog.Log, p dsv.Partition) (int64, error) {
	spans, err := l.Spans(ctx, p)
	if err != nil {
		return 0, err
	}
	return spans[0].Begin, nil
}

// CountProduce returns how many produce requests have come since.
func CountProduce(b *Broker) func() int64 {
	var n atomic.Int64
	b.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, TopLevel: true, Count: -1, When: func(kmsg.Request) bool { n.Add(1); return false }})
	return n.Load
}

// SwallowProduce acknowledges the next produce request with an offset and appends nothing, as if
// another topic had taken it.
func SwallowProduce(b *Broker, offset int64) {
	b.Fake().ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		resp := r.ResponseKind().(*kmsg.ProduceResponse)
		for _, t := range r.(*kmsg.ProduceRequest).Topics {
			to := kmsg.NewProduceResponseTopic()
			to.Topic, to.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				at := kmsg.NewProduceResponseTopicPartition()
				at.Partition, at.BaseOffset = p.Partition, offset
				to.Partitions = append(to.Partitions, at)
			}
			resp.Topics = append(resp.Topics, to)
		}
		return resp, nil, true
	})
}

// RecreateTopic deletes the topic of a cluster's partition and makes it again, empty.
func RecreateTopic(b *Broker, cluster string, p dsv.Partition) error {
	if p == commitlog.Control {
		return Recreate(b, cluster+".control")
	}
	return Recreate(b, cluster+".log")
}

// Recreate deletes a topic and makes it again, empty.
func Recreate(b *Broker, topic string) error {
	k := b.Fake()
	settings := map[string]string{}
	for name, v := range k.TopicInfo(topic).Configs {
		if v != nil {
			settings[name] = *v
		}
	}
	partitions := len(k.PartitionInfos(topic))
	if err := k.DeleteTopic(topic); err != nil {
		return err
	}
	return k.CreateTopic(topic, int32(partitions), settings)
}

// Alter changes a setting of a topic, as a Kafka admin could.
func Alter(ctx context.Context, cfg commitlog.Config, topic, name, value string) error {
	kafka, err := kgo.NewClient(kgo.SeedBrokers(cfg.Brokers...), kgo.Dialer(cfg.Dial))
	if err != nil {
		return err
	}
	defer kafka.Close()
	_, err = kadm.NewClient(kafka).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	return err
}

// Ping sends the broker one request with the given certificate.
func Ping(ctx context.Context, b *commitlog.Broker, as *tls.Config) error {
	kafka, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs()...), kgo.DialTLSConfig(as))
	if err != nil {
		return err
	}
	defer kafka.Close()
	return kafka.Ping(ctx)
}

// StaleLeader makes the leader of a topic report an old end offset, and neither accept nor serve records, until the
// result is called.
func StaleLeader(b *Broker, topic string, end int64) func() {
	var over atomic.Bool
	f := b.Fake()
	h := f.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch, kmsg.Produce}, Topic: topic, Err: kerr.KafkaStorageError, Count: -1})
	f.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		f.KeepControl()
		q := r.(*kmsg.ListOffsetsRequest)
		if over.Load() || len(q.Topics) != 1 || q.Topics[0].Topic != topic || q.Topics[0].Partitions[0].Timestamp != -1 {
			return nil, nil, false
		}
		a := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		a.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: end}}}}
		return a, nil, true
	})
	return func() { over.Store(true); h.Remove() }
}

// FailFetchesAsNonLeader answers each fetch like a broker that is not the leader, until end is called.
func FailFetchesAsNonLeader(b *Broker) (end func()) {
	return FailFetches(b, kerr.NotLeaderForPartition)
}
