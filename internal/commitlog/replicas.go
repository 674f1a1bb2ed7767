package commitlog

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// ReplicaSet says which brokers have a partition.
type ReplicaSet struct {
	InSync    []Replica
	OutOfSync []int32 // Kafka reports only the id of a broker that is off.
	Needed    int     // Writes stop with fewer replicas in sync.
}

// Replica is a broker that has a partition.
type Replica struct {
	ID   int32
	Host string
	Rack string // its broker.rack, or ""
}

// addReplicas notes the replicas of those partitions of a topic that DSV uses.
func (st *topicState) addReplicas(cfg Config, t kadm.TopicDetail, settings []kadm.Config) {
	needed := minISR // A service may hide the setting.
	for _, s := range settings {
		if n, err := strconv.Atoi(s.MaybeValue()); s.Key == "min.insync.replicas" && err == nil {
			needed = n
		}
	}
	for _, part := range t.Partitions.Sorted() {
		if _, used := cfg.partition(t.Topic, part.Partition); !used {
			continue
		}
		set := ReplicaSet{Needed: min(needed, len(part.Replicas))}
		for _, id := range part.Replicas {
			i := slices.IndexFunc(st.brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == id })
			if i < 0 || !slices.Contains(part.ISR, id) {
				set.OutOfSync = append(set.OutOfSync, id)
				continue
			}
			broker := st.brokers[i]
			set.InSync = append(set.InSync, Replica{ID: id, Host: broker.Host, Rack: *cmp.Or(broker.Rack, new(""))})
		}
		st.replicas = append(st.replicas, set)
	}
}

// Size is the number of all replicas.
func (s ReplicaSet) Size() int { return len(s.InSync) + len(s.OutOfSync) }

// leaderless reports whether the brokers that answer know none that could lead the partition.
func (s ReplicaSet) leaderless() bool { return len(s.InSync) == 0 }

// Replicas returns the replicas of each partition, as of the last successful Inspect. While a replicated log is Down,
// it returns what the brokers have reported lately, or nothing if none responds. The caller must not change the result.
func (l *Log) Replicas() []ReplicaSet {
	sets, _ := l.replicas.Load().([]ReplicaSet)
	return sets
}

// OutOfSync returns the ids of the brokers that are out of sync in any of Replicas.
func (l *Log) OutOfSync() []int32 {
	var ids []int32
	for _, set := range l.Replicas() {
		ids = append(ids, set.OutOfSync...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// watchReplicas keeps Replicas up to date during outages, when callers cannot wait for Inspect.
func (l *Log) watchReplicas() {
	for sleep.For(l.lifetime, unresponsiveAfter) {
		if !l.Down() || l.GoneTopics() != "" {
			continue
		}
		ctx, cancel := context.WithTimeout(l.lifetime, requestTimeout)
		var sets []ReplicaSet
		if st, err := inspect(ctx, l.adm, l.cfg); err == nil {
			sets = st.replicas
		}
		cancel()
		l.replicas.Store(sets)
	}
}
