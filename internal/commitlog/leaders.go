package commitlog

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// reorder gives partitions the order of replicas that they have in the argument.
func reorder(ctx context.Context, kafka kmsg.Requestor, partitions []Partition) error {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for topic, parts := range byTopic(partitions) {
		orders := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
		for _, p := range parts {
			order := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.Number, Replicas: p.Replicas}
			orders.Partitions = append(orders.Partitions, order)
		}
		request.Topics = append(request.Topics, orders)
	}
	response, err := request.RequestWith(ctx, kafka)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(response.ErrorCode)
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return alterError(err)
}

// holdElections fails with kerr.ElectionNotNeeded only for an unclean election, whose caller must know who has won.
func holdElections(ctx context.Context, kafka kmsg.Requestor, how kadm.ElectLeadersHow, partitions []Partition) error {
	request := kmsg.NewPtrElectLeadersRequest()
	request.ElectionType = int8(how)
	request.Topics = []kmsg.ElectLeadersRequestTopic{} // To Kafka, nil means all topics.
	for topic, parts := range byTopic(partitions) {
		elections := kmsg.ElectLeadersRequestTopic{Topic: topic}
		for _, p := range parts {
			elections.Partitions = append(elections.Partitions, p.Number)
		}
		request.Topics = append(request.Topics, elections)
	}
	response, err := request.RequestWith(ctx, kafka)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(response.ErrorCode)
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			leadsAlready := how == kadm.ElectPreferredReplica && p.ErrorCode == kerr.ElectionNotNeeded.Code
			if !leadsAlready {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return alterError(err)
}

func byTopic(partitions []Partition) map[string][]Partition {
	topics := map[string][]Partition{}
	for _, p := range partitions {
		topics[p.Topic] = append(topics[p.Topic], p)
	}
	return topics
}

// alterError names the right that a request of an election has lacked.
func alterError(err error) error {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return ErrMayNotElect
	}
	return err
}
