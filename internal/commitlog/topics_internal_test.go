package commitlog

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The embedded broker never has a replica that is out of sync.
func TestBrokersOutOfSync(t *testing.T) {
	cfg := Config{Cluster: "c", Partitions: 2}
	st := &topicState{brokers: kadm.BrokerDetails{{NodeID: 1, Host: "m1"}, {NodeID: 2}, {NodeID: 3, Host: "m3", Rack: new("c")}}}
	st.addReplicas(cfg, kadm.TopicDetail{Topic: cfg.logTopic(), Partitions: kadm.PartitionDetails{
		0: {Partition: 0, Replicas: []int32{1, 2, 3}, ISR: []int32{3, 2, 1}},
		1: {Partition: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 3}},
		2: {Partition: 2, Replicas: []int32{1, 2, 3}, ISR: []int32{2}}, // somebody has added it, and it stays empty
	}}, []kadm.Config{{Key: "min.insync.replicas", Value: new("3")}})
	var l Log
	l.replicas.Store(st.replicas)
	if !slices.Equal(l.OutOfSync(), []int32{2}) {
		t.Errorf("these are not in sync: %v", l.OutOfSync())
	}
	want := ReplicaSet{InSync: []Replica{{1, "m1", ""}, {3, "m3", "c"}}, OutOfSync: []int32{2}, Needed: 3}
	if got := l.Replicas()[1]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
