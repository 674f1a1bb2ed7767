package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// Admin runs an operator's commands on the Kafka of a cluster. They need more rights than a node has.
type Admin struct {
	client *kgo.Client
	cfg    Config
}

// NewAdmin uses the same fields of cfg as Init. The caller closes the Admin.
func NewAdmin(cfg Config) (*Admin, error) {
	client, err := newClient(cfg)
	return &Admin{client: client, cfg: cfg}, err
}

// Close ends the connections.
func (a *Admin) Close() { a.client.Close() }

// KafkaID returns the id with which the brokers were formatted.
func (a *Admin) KafkaID(ctx context.Context) (string, error) {
	metadata, err := kadm.NewClient(a.client).BrokerMetadata(ctx)
	return metadata.Cluster, err
}

// RaiseMetadataVersion raises Kafka's metadata.version to the highest level that all running brokers support, and
// returns the levels before and after. Older versions of Kafka then no longer start on the brokers' disks.
func (a *Admin) RaiseMetadataVersion(ctx context.Context) (from, to int16, _ error) {
	const feature = "metadata.version"
	adm := kadm.NewClient(a.client)
	brokers, err := adm.ApiVersions(ctx)
	if err != nil {
		return 0, 0, err
	}
	var supported []int16
	for _, broker := range brokers {
		if broker.Err != nil {
			return 0, 0, fmt.Errorf("broker %d: %w", broker.NodeID, broker.Err)
		}
		for _, f := range broker.Raw().FinalizedFeatures {
			if f.Name == feature {
				from = max(from, f.MaxVersionLevel)
			}
		}
		for _, f := range broker.Raw().SupportedFeatures {
			if f.Name == feature {
				supported = append(supported, f.MaxVersion)
			}
		}
	}
	if len(supported) == 0 {
		return 0, 0, errors.New("the brokers have no " + feature)
	}
	to = slices.Min(supported)
	if to <= from {
		return from, from, nil
	}
	const onlyUpwards = 1
	results, err := adm.UpdateFeatures(ctx, false, kadm.FeatureUpdate{Feature: feature, MaxVersionLevel: to, UpgradeType: onlyUpwards})
	return from, to, cmp.Or(err, results.Error())
}

// AwaitInSync waits until every broker runs, and has all records of its partitions and of Kafka's metadata. It is for
// a Kafka that serves one cluster alone, and whose brokers are all KRaft voters.
//
// With absent brokers, it waits until these are off and nothing depends on their disks: a majority of all voters
// commits metadata without them, and the other replicas of each partition are in sync. That stays true while they are
// off, so they may then come back empty. When ctx ends, the error says what was lacking.
func (a *Admin) AwaitInSync(ctx context.Context, absent ...int32) error {
	return awaitInSync(ctx, a.replication, absent)
}

func awaitInSync(ctx context.Context, query func(context.Context) (replicationView, error), absent []int32) error {
	var since *replicationView // The partitions have been in sync since this view, under one controller.
	var reason error
	for {
		now, err := query(ctx)
		if err == nil {
			err = now.checkBrokers(absent)
		}
		switch {
		case err != nil:
			since = nil
		case since == nil || since.epoch != now.epoch:
			since = &now
		}
		if err == nil {
			err = now.checkVoters(since.ends[since.controller], absent)
		}
		if err == nil {
			return nil
		}
		if reason == nil || ctx.Err() == nil {
			reason = err
		}
		if !sleep.For(ctx, retryInterval) {
			return reason
		}
	}
}

// replicationView is what Kafka reports at one moment about its replicas.
type replicationView struct {
	live       []int32
	partitions []kadm.PartitionDetail
	controller int32
	epoch      int32
	ends       map[int32]int64 // of the metadata log, by voter
}

// describeQuorum returns the state of the log with Kafka's metadata.
func describeQuorum(ctx context.Context, kafka kmsg.Requestor) (quorum kmsg.DescribeQuorumResponseTopicPartition, _ error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	response, err := request.RequestWith(ctx, kafka)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return quorum, fmt.Errorf("no majority of the brokers answers: %w", err)
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return quorum, errors.New("the brokers do not describe their quorum")
	}
	quorum = response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
		return quorum, fmt.Errorf("the brokers have no controller: %w", err)
	}
	return quorum, nil
}

func (a *Admin) replication(ctx context.Context) (replicationView, error) {
	quorum, err := describeQuorum(ctx, a.client)
	if err != nil {
		return replicationView{}, err
	}
	metadata, err := kadm.NewClient(a.client).Metadata(ctx)
	if err != nil {
		return replicationView{}, err
	}

	view := replicationView{live: metadata.Brokers.NodeIDs(), controller: quorum.LeaderID, epoch: quorum.LeaderEpoch, ends: map[int32]int64{}}
	for _, voter := range quorum.CurrentVoters {
		view.ends[voter.ReplicaID] = voter.LogEndOffset
	}
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) { view.partitions = append(view.partitions, p) })
	return view, nil
}

func (v replicationView) checkBrokers(absent []int32) error {
	for id := range v.ends {
		live := slices.Contains(v.live, id)
		switch gone := slices.Contains(absent, id); {
		case gone && (live || id == v.controller):
			return fmt.Errorf("broker %d still runs", id)
		case !gone && !live:
			return fmt.Errorf("broker %d does not run", id)
		}
	}
	for _, p := range v.partitions {
		if p.Leader < 0 {
			return fmt.Errorf("%s, partition %d, has no leader (if the broker that Kafka waits for cannot come back, "+
				"run dsvctl log elect)", p.Topic, p.Partition)
		}
		for _, id := range p.Replicas {
			inSync := slices.Contains(p.ISR, id)
			switch gone := slices.Contains(absent, id); {
			case gone && inSync:
				return fmt.Errorf("%s, partition %d, still relies on broker %d", p.Topic, p.Partition, id)
			case !gone && !inSync:
				return fmt.Errorf("broker %d lacks records of %s, partition %d", id, p.Topic, p.Partition)
			}
		}
	}
	return nil
}

// checkVoters requires that the voters have passed an earlier end of the controller's log, and not only reached it: a
// stale controller would go on reporting old offsets. An idle controller appends two records a second.
func (v replicationView) checkVoters(earlierEnd int64, absent []int32) error {
	if 2*len(absent) >= len(v.ends) {
		return errors.New("the other brokers are no majority")
	}
	for id, end := range v.ends {
		if end <= earlierEnd && !slices.Contains(absent, id) {
			return fmt.Errorf("broker %d lacks the newest of Kafka's metadata", id)
		}
	}
	return nil
}
