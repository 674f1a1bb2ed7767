package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/tests/kit/kafka"
)

const (
	cutTopic      = "cut.log"
	cutPartitions = 3

	behind  = 1 // This broker fails first, with records that no other has.
	current = 2
	absent  = 3 // This broker stays off after the power cut.
)

// powerCut is three real brokers with the topics of DSV, and the records that they have acknowledged.
type powerCut struct {
	t            *testing.T
	ctx          context.Context
	kafka        *kafka.Cluster
	admin        *commitlog.Admin
	acknowledged []*kgo.Record
}

// Kafka's own unclean election would take the broker that is behind, since that is first in each list of replicas.
func TestElectionAfterAPowerCutKeepsEveryRecord(t *testing.T) {
	c := startPowerCut(t)
	c.write("before")
	c.leadWith(behind)
	c.writeOnlyTo(behind, 0)
	c.write("without the first broker")
	c.awaitCheckpoint(current)
	c.must(errors.Join(c.kafka.Kill(current), c.kafka.Kill(absent)))

	failures := make([]error, 2)
	lists.Parallel([]int{behind, current}, func(i, broker int) { failures[i] = c.kafka.Restart(c.ctx, broker) })
	c.must(errors.Join(failures...))
	c.await("no partition has a leader", func() bool { return c.allPartitions(func(p kadm.PartitionDetail) bool { return p.Leader < 0 }) })

	c.setFlush("100") // This leaves the control topic to be elected.
	if err := c.admin.Elect(c.ctx, true, func(commitlog.Election) {}); !errors.Is(err, commitlog.ErrNotDurable) {
		t.Fatalf("with a topic that does not sync: %v", err)
	}
	c.setFlush("1")
	elections := 0
	c.must(c.admin.Elect(c.ctx, false, func(e commitlog.Election) {
		if e.Topic != cutTopic { // The control topic is empty, so any broker may lead it.
			return
		}
		elections++
		if e.Leader != current || !e.Proven {
			t.Errorf("got %+v, want broker %d with a proof", e, current)
		}
	}))
	if elections != cutPartitions {
		t.Errorf("%d partitions had an election", elections)
	}
	c.write("with two brokers")
	c.check()
	c.must(c.admin.Elect(c.ctx, false, func(e commitlog.Election) { t.Errorf("a second run has held an election: %+v", e) }))

	c.must(c.kafka.Restart(c.ctx, absent))
	for _, broker := range []int32{absent, behind} {
		c.leadWith(broker)
		c.write(fmt.Sprint("led by ", broker))
		c.check()
	}
}

func startPowerCut(t *testing.T) *powerCut {
	if os.Getenv("DSV_TEST_KAFKA") == "" {
		t.Skip("DSV_TEST_KAFKA is not set: make test-kafka sets it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	settings := map[string]string{"replica.high.watermark.checkpoint.interval.ms": "200", "auto.leader.rebalance.enable": "false"}
	for line := range strings.Lines(bundle.FailoverSettings) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			settings[name] = value
		}
	}
	c := &powerCut{t: t, ctx: ctx}
	var err error
	c.kafka, err = kafka.Start(ctx, kafka.Options{
		Brokers: 3, Dir: t.TempDir(), Heap: "256m", Java: []string{"-XX:TieredStopAtLevel=1"}, Properties: settings,
	})
	c.must(err)
	t.Cleanup(func() { _ = c.kafka.Stop() })
	cfg := commitlog.Config{Brokers: c.kafka.Brokers(), Cluster: "cut", Partitions: cutPartitions}
	c.must(commitlog.Init(ctx, cfg))
	c.admin = crypt.Must(commitlog.NewAdmin(cfg))
	t.Cleanup(c.admin.Close)
	return c
}

func (c *powerCut) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *powerCut) await(what string, holds func() bool) {
	c.t.Helper()
	for !holds() {
		if !sleep.For(c.ctx, 100*time.Millisecond) {
			c.t.Fatalf("it never came true that %s", what)
		}
	}
}

func (c *powerCut) client(more ...kgo.Opt) *kgo.Client {
	return crypt.Must(kgo.NewClient(append(more,
		kgo.SeedBrokers(c.kafka.Brokers()...),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.DisableIdempotentWrite(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)...))
}

func (c *powerCut) allPartitions(holds func(kadm.PartitionDetail) bool) bool {
	client := c.client()
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(c.ctx, cutTopic)
	return err == nil && lists.Count(topics[cutTopic].Partitions.Sorted(), holds) == cutPartitions
}

// leadWith makes a broker the leader and the first replica of each partition, with all brokers in sync.
func (c *powerCut) leadWith(broker int32) {
	client := c.client()
	defer client.Close()
	adm := kadm.NewClient(client)
	var order kadm.AlterPartitionAssignmentsReq
	var partitions kadm.TopicsSet
	for p := range int32(cutPartitions) {
		order.Assign(cutTopic, p, []int32{broker, broker%3 + 1, (broker+1)%3 + 1})
		partitions.Add(cutTopic, p)
	}
	c.await(fmt.Sprintf("broker %d leads", broker), func() bool {
		_, _ = adm.AlterPartitionAssignments(c.ctx, order) // The result is checked below.
		_, _ = adm.ElectLeaders(c.ctx, kadm.ElectPreferredReplica, partitions)
		return c.allPartitions(func(p kadm.PartitionDetail) bool {
			return p.Leader == broker && p.Replicas[0] == broker && len(p.ISR) == 3
		})
	})
}

func (c *powerCut) write(text string) {
	client := c.client()
	defer client.Close()
	for i := range 2 * cutPartitions {
		record := &kgo.Record{Topic: cutTopic, Partition: int32(i % cutPartitions), Value: fmt.Appendln(nil, text, i)}
		c.must(client.ProduceSync(c.ctx, record).FirstErr())
		c.acknowledged = append(c.acknowledged, record)
	}
}

// writeOnlyTo leaves a leader with a longer log than the others will ever have, and kills it.
func (c *powerCut) writeOnlyTo(leader int, partition int32) {
	client := c.client(kgo.RequiredAcks(kgo.LeaderAck()))
	defer client.Close()
	produce := func() {
		c.must(client.ProduceSync(c.ctx, &kgo.Record{Topic: cutTopic, Partition: partition, Value: []byte("never committed")}).FirstErr())
	}
	produce() // The client must know the leader before the others stop answering.
	c.must(errors.Join(c.kafka.Pause(current), c.kafka.Pause(absent)))
	for range 20 {
		produce()
	}
	c.must(c.kafka.Kill(leader))
	c.must(errors.Join(c.kafka.Resume(current), c.kafka.Resume(absent)))
}

// awaitCheckpoint waits until a broker has noted on its disk that the last record of partition 0 is committed.
func (c *powerCut) awaitCheckpoint(broker int) {
	var end int64
	for _, record := range c.acknowledged {
		if record.Partition == 0 {
			end = record.Offset + 1
		}
	}
	c.await("the high watermark is on disk", func() bool {
		text, _ := os.ReadFile(filepath.Join(c.kafka.Dir(), fmt.Sprint("n", broker), "data", "replication-offset-checkpoint"))
		return strings.Contains(string(text), fmt.Sprintln(cutTopic, 0, end))
	})
}

func (c *powerCut) setFlush(value string) {
	client := c.client()
	defer client.Close()
	adm := kadm.NewClient(client)
	_, err := adm.AlterTopicConfigs(c.ctx, []kadm.AlterConfig{{Name: "flush.messages", Value: &value}}, cutTopic)
	c.must(err)
	for _, broker := range []int{behind, current} {
		c.await("the broker has the setting", func() bool { return flushAt(c.ctx, client.Broker(broker)) == value })
	}
}

func flushAt(ctx context.Context, broker *kgo.Broker) string {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: cutTopic, ConfigNames: []string{"flush.messages"}},
	}
	response, err := request.RequestWith(ctx, broker)
	if err != nil || len(response.Resources) == 0 || len(response.Resources[0].Configs) == 0 {
		return ""
	}
	return *response.Resources[0].Configs[0].Value
}

// check reads the log, which must have each acknowledged record at its offset.
func (c *powerCut) check() {
	client := c.client(kgo.ConsumeTopics(cutTopic))
	defer client.Close()
	missing := slices.Clone(c.acknowledged)
	for len(missing) > 0 {
		fetches := client.PollFetches(c.ctx)
		c.must(c.ctx.Err())
		for _, got := range fetches.Records() {
			missing = slices.DeleteFunc(missing, func(want *kgo.Record) bool {
				there := want.Partition == got.Partition && want.Offset == got.Offset
				if there && string(want.Value) != string(got.Value) {
					c.t.Fatalf("partition %d, offset %d, has %q instead of %q", got.Partition, got.Offset, got.Value, want.Value)
				}
				return there
			})
		}
	}
}
