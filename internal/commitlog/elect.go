package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// These errors of Elect are permanent: retrying does not help.
var (
	// ErrNotDurable means that a topic lacks a setting on which the proof rests.
	ErrNotDurable = errors.New("the topic does not keep each record on two disks")
	// ErrForked means that the running brokers have different records, and none can prove that its own are committed.
	ErrForked = errors.New("the brokers have different records, and nothing proves which of them count")
	// ErrWrongLeader means that Kafka has elected a broker that may lack committed records.
	ErrWrongLeader = errors.New("the chosen broker failed during the election, and Kafka took one that may lack records")
	// ErrMayNotElect means that Kafka's ACLs do not allow an election.
	ErrMayNotElect = errors.New("an election needs Alter on Kafka's cluster, which no ACL allows this login")
)

// Election is the choice of a partition's leader.
type Election struct {
	Topic     string
	Partition int32
	Leader    int32
	End       int64 // of the leader's log
	Proven    bool  // It is false if the leader was chosen only for its later leader epoch.
}

// Elect gives a leader to each of the cluster's partitions that has none, and returns when all of them accept records.
// It calls elected for each. A refusal for one partition does not delay the others. When ctx ends, the error says what
// was lacking.
//
// After a crash Kafka distrusts a broker's disk, and waits for the last broker that it has not seen crash. But our
// topics sync each record on two of their three disks before it is committed. So two brokers together have all
// committed records, and one that covers the other can lead. See docs/design/protocol-log.md for the proof.
//
// With newest, a fork in which no broker can be proven right goes to the broker with the later leader epoch.
func (a *Admin) Elect(ctx context.Context, newest bool, elected func(Election)) error {
	e := elector{Admin: a, newest: newest, elected: elected, unfit: map[topicPartition][]int32{}}
	var reason error
	for {
		pending, refused := e.round(ctx)
		if pending == nil {
			return refused
		}
		if reason == nil || ctx.Err() == nil {
			reason = cmp.Or(refused, pending)
		}
		if !sleep.For(ctx, retryInterval) {
			return reason
		}
	}
}

func isRefusal(err error) bool {
	return slices.ContainsFunc([]error{ErrNotDurable, ErrForked, ErrWrongLeader, ErrMayNotElect}, func(refusal error) bool {
		return errors.Is(err, refusal)
	})
}

type topicPartition struct {
	topic     string
	partition int32
}

// elector is one run of Elect.
type elector struct {
	*Admin
	newest  bool
	elected func(Election)
	unfit   map[topicPartition][]int32 // the brokers that must not win an election whose result is not known yet
}

// round takes the next step for each partition. pending is the error of one that needs another round, and refused that
// of one for which no round would help.
func (e *elector) round(ctx context.Context) (pending, refused error) {
	metadata, err := kadm.NewClient(e.client).Metadata(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err), nil
	}
	topics := slices.DeleteFunc(metadata.Topics.Sorted(), func(t kadm.TopicDetail) bool {
		_, ours := e.cfg.generationOf(t.Topic)
		return !ours
	})
	if len(topics) == 0 {
		return errors.New("the brokers have no topic of this cluster"), nil
	}
	for _, topic := range topics {
		for _, p := range topic.Partitions.Sorted() {
			err := e.step(ctx, topic.ID, p, metadata.Brokers.NodeIDs())
			if err == nil {
				continue
			}
			err = fmt.Errorf("%s, partition %d: %w", p.Topic, p.Partition, err)
			if isRefusal(err) {
				refused = cmp.Or(refused, err)
			} else {
				pending = cmp.Or(pending, err)
			}
		}
	}
	return pending, refused
}

var errElecting = errors.New("its election has not ended")

// step brings a partition closer to accepting records, and returns nil once it does.
func (e *elector) step(ctx context.Context, id kadm.TopicID, p kadm.PartitionDetail, live []int32) error {
	key := topicPartition{p.Topic, p.Partition}
	if p.Leader >= 0 {
		if slices.Contains(e.unfit[key], p.Leader) {
			return ErrWrongLeader
		}
		delete(e.unfit, key)
		inSync := lists.Count(p.ISR, func(broker int32) bool { return slices.Contains(live, broker) })
		if inSync < min(minISR, len(p.Replicas)) {
			return fmt.Errorf("too few brokers are in sync with its leader, broker %d", p.Leader)
		}
		return nil
	}

	logs, err := e.readReplicas(ctx, id, p, live)
	if err != nil {
		return err
	}
	if err := e.checkDurable(ctx, p.Topic); err != nil {
		return err
	}
	leader, proven := chooseLeader(logs)
	if !proven && !e.newest {
		return ErrForked
	}

	// Kafka elects the first running broker in the list of replicas. The next round sees the new list, and makes
	// sure just before the election that the chosen broker still answers.
	if p.Replicas[0] != leader.broker {
		return cmp.Or(e.prefer(ctx, p, leader.broker), errElecting)
	}
	e.unfit[key] = lists.FilterMap(logs, func(l replicaLog) (int32, bool) {
		return l.broker, l.broker != leader.broker && !l.covers(leader)
	})
	if err := e.electFirst(ctx, p); err != nil {
		return err
	}
	e.elected(Election{Topic: p.Topic, Partition: p.Partition, Leader: leader.broker, End: leader.end, Proven: proven})
	return errElecting
}

// readReplicas returns the logs of enough brokers that each committed record is in at least one of them.
func (e *elector) readReplicas(ctx context.Context, id kadm.TopicID, p kadm.PartitionDetail, live []int32) ([]replicaLog, error) {
	var logs []replicaLog
	for _, broker := range p.Replicas {
		if !slices.Contains(live, broker) {
			continue
		}
		l, err := readReplica(ctx, e.client.Broker(int(broker)), broker, id, p)
		if err != nil {
			return nil, fmt.Errorf("broker %d does not tell what it has: %w", broker, err)
		}
		logs = append(logs, l)
	}
	return logs, checkWitnesses(len(logs), len(p.Replicas))
}

// checkWitnesses fails unless each committed record is on at least one of so many running replicas.
func checkWitnesses(running, replicas int) error {
	if needed := max(1, replicas-minISR+1); running < needed {
		return fmt.Errorf("only %d of its %d brokers run, and it takes %d", running, replicas, needed)
	}
	return nil
}

// chooseLeader returns the first log that covers all others. Failing that, it returns the one with the latest leader
// epoch, and false.
func chooseLeader(logs []replicaLog) (_ replicaLog, proven bool) {
	for _, l := range logs {
		if l.coversAll(logs) {
			return l, true
		}
	}
	return slices.MaxFunc(logs, func(a, b replicaLog) int {
		return cmp.Or(cmp.Compare(a.lastEpoch(), b.lastEpoch()), cmp.Compare(a.end, b.end))
	}), false
}

// checkDurable refuses a topic whose committed records need not be on two disks, even if a service vouches for it.
func (a *Admin) checkDurable(ctx context.Context, topic string) error {
	described, err := kadm.NewClient(a.client).DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return err
	}
	settings, err := described.On(topic, func(rc *kadm.ResourceConfig) error { return rc.Err })
	if err != nil {
		return err
	}
	for _, w := range wantedSettings(true) {
		if w.name != "flush.messages" && w.name != "min.insync.replicas" {
			continue
		}
		isRight := func(c kadm.Config) bool { return c.Key == w.name && w.accepts(c.MaybeValue()) }
		if !slices.ContainsFunc(settings.Configs, isRight) {
			return fmt.Errorf("%w, because %s is not %s", ErrNotDurable, w.name, w.describe())
		}
	}
	return nil
}

// prefer moves a broker to the front of a partition's replicas, which moves no data.
func (e *elector) prefer(ctx context.Context, p kadm.PartitionDetail, broker int32) error {
	others := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == broker })
	order := Partition{Topic: p.Topic, Number: p.Partition, Replicas: append([]int32{broker}, others...)}
	return reorder(ctx, e.client, []Partition{order})
}

// electFirst has Kafka elect the first running replica, whether it is in sync or not. Kafka refuses if the partition
// has got a leader meanwhile.
func (e *elector) electFirst(ctx context.Context, p kadm.PartitionDetail) error {
	return holdElections(ctx, e.client, kadm.ElectLiveReplica, []Partition{{Topic: p.Topic, Number: p.Partition}})
}
