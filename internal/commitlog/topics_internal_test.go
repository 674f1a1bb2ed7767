package commitlog

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/twmb/franz-go/pkg/kadm"
)

// The embedded broker never has a replica that is out of sync.
func TestBrokersOutOfSync(t *testing.T) {
	cfg := Config{Cluster: "c", Partitions: 2}
	st := &topicState{ids: map[string][16]byte{}, leaders: map[dsv.Partition]int32{}}
	st.judgeShape(cfg, kadm.TopicDetail{Topic: cfg.logTopic(), Partitions: kadm.PartitionDetails{
		0: {Partition: 0, Replicas: []int32{1, 2, 3}, ISR: []int32{3, 2, 1}},
		1: {Partition: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 3}},
		2: {Partition: 2, Replicas: []int32{1, 2, 3}, ISR: []int32{2}}, // somebody has added it, and it stays empty
	}})
	if !slices.Equal(st.behind, []int32{2}) {
		t.Errorf("these are not in sync: %v", st.behind)
	}
}
