package repair_test

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/core"
)

// poser may read and write Kafka, and has no key. He writes garbage under the producer id of a node, with its next number.
type poser struct {
	c  *core.Cluster
	cl *kgo.Client
}

func newPoser(c *core.Cluster) (p poser, log string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Broker.Addrs()...), kgo.Dialer(c.Net.DialFrom("poser")), kgo.MaxVersions(kversion.V3_5_0()))
	c.Must(err)
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	c.Must(err)
	for _, t := range m.Topics {
		if n := *t.Topic; n[len(n)-3:] == "log" {
			log = n
		}
	}
	return poser{c, cl}, log
}

// last returns the producer of the last batch, and its next number.
func (p poser) last(topic string, part int32) (id int64, epoch int16, next int32) {
	f := kmsg.NewPtrFetchRequest()
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.Partition, fp.PartitionMaxBytes = part, 1<<20
	f.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{fp}}}
	m, _ := kmsg.NewPtrMetadataRequest().RequestWith(ctx, p.cl)
	for _, t := range m.Topics {
		if *t.Topic == topic {
			f.Topics[0].TopicID = t.TopicID
		}
	}
	r, err := f.RequestWith(ctx, p.cl.SeedBrokers()[0])
	p.c.Must(err)
	for b := r.Topics[0].Partitions[0].RecordBatches; len(b) > 0; {
		n := 12 + binary.BigEndian.Uint32(b[8:])
		var x kmsg.RecordBatch
		p.c.Must(x.ReadFrom(b[:n]))
		id, epoch, next, b = x.ProducerID, x.ProducerEpoch, x.FirstSequence+x.NumRecords, b[n:]
	}
	return
}

func (p poser) write(topic string, part int32, id int64, epoch int16, seq int32) {
	rec := kmsg.Record{Value: []byte("x")}
	rec.Length = int32(len(rec.AppendTo(nil)) - 1)
	x := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, ProducerID: id, ProducerEpoch: epoch, FirstSequence: seq, NumRecords: 1, Records: rec.AppendTo(nil)}
	b := x.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 1000
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: part, Records: b}}}}
	r, err := q.RequestWith(ctx, p.cl.SeedBrokers()[0])
	p.c.Must(err)
	if e := r.Topics[0].Partitions[0].ErrorCode; e != 0 {
		p.c.T.Fatal("produce", e)
	}
}

// The broker takes a node's next TICK for a repetition, and tells it an older offset. No strict read may be old for that.
func TestForgedProducer(t *testing.T) {
	for phase := range 6 {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			p, log := newPoser(c)
			defer p.cl.Close()
			v := c.Nodes[0]
			part := int32(v.Rep.PartitionOf(path("K").NS))
			put(t, c.Nodes[1], "X", "x")
			put(t, v, "K", "old")
			settle(c)
			id, epoch, next := p.last(log, part)
			c.DelayLog(0, 100*time.Millisecond)
			time.Sleep(2*time.Second + time.Duration(phase)*75*time.Millisecond)
			p.write(log, part, id, epoch, next)
			time.Sleep(time.Millisecond)
			put(t, c.Nodes[1], "K", "new")
			if f, err := v.Coord.Get(ctx, v.Session(), path("K"), dsv.ReadOptions{}); err == nil && string(f.Value.Reveal()) != "new" {
				t.Errorf("phase %d: the read is old", phase)
			}
			c.DelayLog(0, 0)
		})
	}
}
