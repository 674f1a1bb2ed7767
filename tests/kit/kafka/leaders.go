package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// MoveLeaders makes the leader of each partition the last choice for it, and has Kafka elect the first. It returns
// how many partitions have a new leader, within ten seconds.
func (c *Cluster) MoveLeaders(ctx context.Context) (moved int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	adm, err := kadm.NewOptClient(kgo.SeedBrokers(c.Brokers()...))
	if err != nil {
		return 0, err
	}
	defer adm.Close()
	return elect(ctx, adm, func(p kadm.PartitionDetail) int { return slices.Index(p.Replicas, p.Leader) + 1 })
}

// elect rotates the replicas of each partition so that the one at a chosen index is first, and has Kafka elect it.
func elect(ctx context.Context, adm *kadm.Client, choose func(kadm.PartitionDetail) int) (moved int, err error) {
	topics, err := adm.ListTopics(ctx)
	if err != nil {
		return 0, err
	}
	var order kadm.AlterPartitionAssignmentsReq
	topics.EachPartition(func(p kadm.PartitionDetail) {
		next := choose(p)
		order.Assign(p.Topic, p.Partition, slices.Concat(p.Replicas[next:], p.Replicas[:next]))
	})
	if _, err := adm.AlterPartitionAssignments(ctx, order); err != nil {
		return 0, err
	}
	elected, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, topics.TopicsSet())
	for _, partitions := range elected {
		for _, p := range partitions {
			if p.Err == nil {
				moved++
			}
		}
	}
	return moved, err
}
