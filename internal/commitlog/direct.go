package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/dsvault/dsv/internal/base/lists"
)

// Direct sends each request to the broker or the controller that the caller names, and does not repeat it. So it works
// while Kafka lists a broker that nobody reaches, or does not list one that runs. It has no broker forward a request,
// because those wait for half a minute behind one to a controller that hangs.
//
// Only one goroutine may use it at a time.
type Direct struct {
	admin       *Admin
	controllers *kgo.Client
	active      int32 // the controller that has answered last, or 0
}

// Direct is for the Kafka of dsvctl init: its brokers have the ids 1, 2 and so on in the order of Config.Brokers, and
// each is also a controller, on the port below its own. The caller closes the result.
func (a *Admin) Direct() (*Direct, error) {
	cfg := a.cfg
	cfg.Brokers = lists.Map(cfg.Brokers, func(address string) string {
		host, text, _ := net.SplitHostPort(address) // The client library has checked it.
		port, _ := strconv.Atoi(text)
		return hostPort(host, int32(port-1))
	})
	// A controller hangs up on a request for metadata, so the client library must send none. It then retries in vain,
	// which is all that the backoff affects here.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), -1)
	rarely := func(int) time.Duration { return time.Hour }
	controllers, err := newClient(cfg, kgo.MaxVersions(versions), kgo.RetryBackoffFn(rarely))
	return &Direct{admin: a, controllers: controllers}, err
}

// Close ends the connections to the controllers.
func (d *Direct) Close() { d.controllers.Close() }

func (d *Direct) broker(id int32) kmsg.Requestor     { return d.admin.client.SeedBrokers()[id-1] }
func (d *Direct) controller(id int32) kmsg.Requestor { return d.controllers.SeedBrokers()[id-1] }

// Survey is what one broker knows about all of them. Controller and Lag come from the controller.
type Survey struct {
	Controller int32
	Partitions []Partition
	Registered []int32 // Kafka elects no other broker, not even in an unclean election.
	Live       []int32 // These are registered, and their heartbeats arrive.
	// Lag says how long ago each broker had all of Kafka's metadata on its disk. That log grows twice a second, so
	// it shows a slow disk even while nobody writes.
	Lag map[int32]time.Duration
}

// Partition is Kafka's state of a partition of the cluster.
type Partition struct {
	Topic    string
	Number   int32
	Leader   int32   // It is negative if there is none.
	Replicas []int32 // They are in the order in which Kafka prefers them as the leader.
	InSync   []int32
	Eligible []int32 // They are out of sync, but no record was committed since.

	topicID kadm.TopicID
	epoch   int32
}

func (p Partition) detail() kadm.PartitionDetail {
	return kadm.PartitionDetail{Topic: p.Topic, Partition: p.Number, LeaderEpoch: p.epoch}
}

// Survey asks the active controller and one broker, whose knowledge is as old as its Lag.
func (d *Direct) Survey(ctx context.Context, via int32) (Survey, error) {
	quorum, err := d.quorum(ctx)
	if err != nil {
		return Survey{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s := Survey{Controller: d.active, Lag: lagOf(quorum.CurrentVoters)}
	if err := d.addBrokers(ctx, via, &s); err != nil {
		return Survey{}, err
	}
	s.Partitions, err = d.partitions(ctx, via)
	return s, err
}

// quorum asks the active controller. After a failure it asks all at once, of which only that one answers.
func (d *Direct) quorum(ctx context.Context) (quorum kmsg.DescribeQuorumResponseTopicPartition, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answers := make([]kmsg.DescribeQuorumResponseTopicPartition, len(d.admin.cfg.Brokers))
	errs := make([]error, len(answers))
	lists.Parallel(d.admin.cfg.Brokers, func(i int, _ string) {
		id := int32(i + 1)
		if d.active != 0 && id != d.active {
			return
		}
		if answers[i], errs[i] = describeQuorum(ctx, d.controller(id)); errs[i] == nil {
			cancel()
		}
	})
	for i, answer := range answers {
		if errs[i] == nil && len(answer.CurrentVoters) > 0 {
			d.active = int32(i + 1)
			return answer, nil
		}
	}
	d.active = 0
	return quorum, cmp.Or(cmp.Or(errs...), errNoResponse)
}

// lagOf compares the voters with the newest, which is the controller. All times are by its clock.
func lagOf(voters []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) map[int32]time.Duration {
	var now int64
	for _, voter := range voters {
		now = max(now, voter.LastCaughtUpTimestamp)
	}
	lag := map[int32]time.Duration{}
	for _, voter := range voters {
		lag[voter.ReplicaID] = time.Duration(now-voter.LastCaughtUpTimestamp) * time.Millisecond
	}
	return lag
}

func (d *Direct) addBrokers(ctx context.Context, via int32, s *Survey) error {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := request.RequestWith(ctx, d.broker(via))
	if err != nil {
		return err
	}
	if response.Version < 2 {
		return errors.New("this version of Kafka does not list its fenced brokers")
	}
	for _, broker := range response.Brokers {
		s.Registered = append(s.Registered, broker.NodeID)
		if !broker.IsFenced {
			s.Live = append(s.Live, broker.NodeID)
		}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

func (d *Direct) partitions(ctx context.Context, via int32) ([]Partition, error) {
	var all []Partition
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for {
		response, err := request.RequestWith(ctx, d.broker(via))
		if err != nil {
			return nil, err
		}
		for _, topic := range response.Topics {
			if _, ours := d.admin.cfg.generationOf(*topic.Topic); ours {
				all = append(all, partitionsOfTopic(topic)...)
			}
		}
		next := response.NextCursor
		if next == nil {
			return all, nil
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}

func partitionsOfTopic(topic kmsg.DescribeTopicPartitionsResponseTopic) []Partition {
	return lists.Map(topic.Partitions, func(p kmsg.DescribeTopicPartitionsResponseTopicPartition) Partition {
		return Partition{
			Topic:    *topic.Topic,
			Number:   p.Partition,
			Leader:   p.LeaderID,
			Replicas: p.Replicas,
			InSync:   p.ISR,
			Eligible: p.EligibleLeaderReplicas,
			topicID:  topic.TopicID,
			epoch:    p.LeaderEpoch,
		}
	})
}

// Reorder gives partitions the order of replicas that they have in the argument. This moves no data.
func (d *Direct) Reorder(ctx context.Context, controller int32, partitions []Partition) error {
	return reorder(ctx, d.controller(controller), partitions)
}

// ElectPreferred gives the lead of each partition to its first replica. Kafka refuses unless that is in sync.
func (d *Direct) ElectPreferred(ctx context.Context, controller int32, partitions []Partition) error {
	return holdElections(ctx, d.controller(controller), kadm.ElectPreferredReplica, partitions)
}

// ElectUnclean gives each partition without a leader to its first live replica, whatever records that has.
func (d *Direct) ElectUnclean(ctx context.Context, controller int32, partitions []Partition) error {
	return holdElections(ctx, d.controller(controller), kadm.ElectLiveReplica, partitions)
}

// Unregister keeps a broker from leading and following until its process restarts. It still votes.
func (d *Direct) Unregister(ctx context.Context, controller, broker int32) error {
	request := kmsg.NewPtrUnregisterBrokerRequest()
	request.BrokerID = broker
	response, err := request.RequestWith(ctx, d.controller(controller))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// Complete returns those of the brokers that provably have every committed record of a partition without a leader,
// by the same proof as Elect.
func (d *Direct) Complete(ctx context.Context, p Partition, brokers []int32) ([]int32, error) {
	var logs []replicaLog
	for _, broker := range brokers {
		if !slices.Contains(p.Replicas, broker) {
			continue
		}
		l, err := readReplica(ctx, d.broker(broker), broker, p.topicID, p.detail())
		if err != nil {
			return nil, fmt.Errorf("broker %d does not tell what it has: %w", broker, err)
		}
		logs = append(logs, l)
	}
	if err := checkWitnesses(len(logs), len(p.Replicas)); err != nil {
		return nil, err
	}
	if err := d.admin.checkDurable(ctx, p.Topic); err != nil {
		return nil, err
	}
	return lists.FilterMap(logs, func(l replicaLog) (int32, bool) { return l.broker, l.coversAll(logs) }), nil
}
