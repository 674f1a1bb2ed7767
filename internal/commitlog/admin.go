package commitlog

import (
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

// Admin manages a Kafka that serves one cluster alone, and whose brokers are all KRaft voters. It needs a super user.
type Admin struct {
	client *kgo.Client
}

// NewAdmin uses the same fields of cfg as Init. The caller closes the Admin.
func NewAdmin(cfg Config) (*Admin, error) {
	client, err := newClient(cfg)
	return &Admin{client: client}, err
}

// Close ends the connections.
func (a *Admin) Close() { a.client.Close() }

// KafkaID returns the id with which the brokers were formatted.
func (a *Admin) KafkaID(ctx context.Context) (string, error) {
	metadata, err := kadm.NewClient(a.client).BrokerMetadata(ctx)
	return metadata.Cluster, err
}

// Allow gives a principal the rights of a node on the topics with a prefix, and reports whether it did. It changes
// nothing if the principal has an ACL already, or if the brokers check none.
func (a *Admin) Allow(ctx context.Context, principal, prefix string) (bool, error) {
	filter := kadm.NewACLs().Topics().ResourcePatternType(kadm.ACLPatternAny).Allow(principal).AllowHosts().Operations(kadm.OpAny)
	found, err := kadm.NewClient(a.client).DescribeACLs(ctx, filter)
	if err != nil {
		return false, err
	}
	for _, result := range found {
		if len(result.Described) > 0 || errors.Is(result.Err, kerr.SecurityDisabled) {
			return false, nil
		}
		if result.Err != nil {
			return false, result.Err
		}
	}

	// One request has all ACLs, so that an interruption leaves all or none.
	request := kmsg.NewPtrCreateACLsRequest()
	add := func(op kadm.ACLOperation, topics string) {
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType:        kmsg.ACLResourceTypeTopic,
			ResourceName:        topics,
			ResourcePatternType: kadm.ACLPatternPrefixed,
			Principal:           principal,
			Host:                "*",
			Operation:           op,
			PermissionType:      kmsg.ACLPermissionTypeAllow,
		})
	}
	for _, right := range needed {
		add(right.op, prefix)
	}
	add(kadm.OpDelete, prefix+"log")
	response, err := request.RequestWith(ctx, a.client)
	if err != nil {
		return false, err
	}
	for _, result := range response.Results {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return false, err
		}
	}
	return true, nil
}

// AwaitInSync waits until every broker runs, and has all records of its partitions and of Kafka's metadata.
//
// With absent brokers, it waits until these are off and nothing depends on their disks: a majority of all voters
// commits metadata without them, and the other replicas of each partition are in sync. That stays true while they are
// off, so they may then come back empty. When ctx ends, the error says what was lacking.
func (a *Admin) AwaitInSync(ctx context.Context, absent ...int32) error {
	return awaitInSync(ctx, a.replication, absent)
}

func awaitInSync(ctx context.Context, ask func(context.Context) (replicationView, error), absent []int32) error {
	var since *replicationView // The partitions have been in sync since this view, under one controller.
	var reason error
	for {
		now, err := ask(ctx)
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
		if !sleep.For(ctx, retryPause) {
			return reason
		}
	}
}

// replicationView is what Kafka says at one moment about its copies.
type replicationView struct {
	live       []int32
	partitions []kadm.PartitionDetail
	controller int32
	epoch      int32
	ends       map[int32]int64 // of the metadata log, by voter
}

func (a *Admin) replication(ctx context.Context) (replicationView, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	response, err := request.RequestWith(ctx, a.client)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return replicationView{}, fmt.Errorf("no majority of the brokers answers: %w", err)
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return replicationView{}, errors.New("the brokers do not describe their quorum")
	}
	quorum := response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
		return replicationView{}, fmt.Errorf("the brokers have no controller: %w", err)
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
			return fmt.Errorf("no running broker has all records of %s, partition %d (if the disk that had them is lost, "+
				"rebuild the log on a new Kafka)", p.Topic, p.Partition)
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

// checkVoters requires that the voters have passed an earlier end of the controller's log, and not only reached it:
// a deposed controller would go on reporting old offsets. An idle controller appends two records a second.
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
