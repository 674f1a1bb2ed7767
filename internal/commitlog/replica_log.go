package commitlog

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/lists"
)

// replicaLog describes what one broker has of a partition. Only one leader writes in each leader epoch, and followers
// copy its log from the front. So two logs that both have an epoch are equal up to the earlier of its two ends.
type replicaLog struct {
	broker    int32
	begin     int64
	end       int64
	committed int64           // The broker knows that the records before this offset are committed: its high watermark.
	epochEnds map[int32]int64 // Each leader epoch in the log ends before this offset.
}

// equalUntil returns the offset up to which two logs are known to be equal.
func (l replicaLog) equalUntil(other replicaLog) (offset int64) {
	for epoch, end := range l.epochEnds {
		if otherEnd, shared := other.epochEnds[epoch]; shared {
			offset = max(offset, min(end, otherEnd))
		}
	}
	return offset
}

// covers reports whether l provably has every committed record that other has. That holds if other ends within what
// is equal, or within what l knows to be committed. It also holds if the logs differ at an offset where l's record is
// committed, since other's records from there on cannot be.
//
// A later last epoch alone is no proof: a leader commits the records of earlier epochs without writing one of its own.
func (l replicaLog) covers(other replicaLog) bool {
	equal := l.equalUntil(other)
	fork := max(equal, l.begin, other.begin)
	return other.end <= max(equal, l.committed) || fork < l.committed
}

func (l replicaLog) coversAll(logs []replicaLog) bool {
	return lists.Count(logs, l.covers) == len(logs)
}

// lastEpoch returns the newest leader epoch in the log, or -1.
func (l replicaLog) lastEpoch() int32 {
	last := int32(-1)
	for epoch := range l.epochEnds {
		last = max(last, epoch)
	}
	return last
}

// readReplica asks a broker for its log of a partition without a leader. The broker refuses if the partition has left
// the leader epoch of p, so the log cannot change between the answers.
func readReplica(ctx context.Context, from kmsg.Requestor, broker int32, id kadm.TopicID, p kadm.PartitionDetail) (replicaLog, error) {
	l := replicaLog{broker: broker, epochEnds: map[int32]int64{}}
	var err error
	if l.begin, err = replicaOffset(ctx, from, p, earliest); err != nil {
		return l, err
	}
	if l.end, err = replicaOffset(ctx, from, p, latest); err != nil {
		return l, err
	}
	l.committed = l.begin // Only committed records are ever deleted.
	reached := l.begin
	for epoch := p.LeaderEpoch; epoch >= 0 && l.begin < l.end; epoch-- {
		answer, err := fetchBeyondEnd(ctx, from, id, p, epoch)
		if errors.Is(err, kerr.OffsetOutOfRange) { // The log ends in an earlier epoch.
			continue
		}
		if err != nil {
			return l, err
		}
		found := answer.DivergingEpoch
		if found.EndOffset <= l.begin {
			break
		}
		l.committed = answer.HighWatermark
		l.epochEnds[found.Epoch] = found.EndOffset
		reached = max(reached, found.EndOffset)
		epoch = min(epoch, found.Epoch)
	}
	if reached != l.end {
		return l, fmt.Errorf("its log ends at offset %d, and its leader epochs at %d", l.end, reached)
	}
	return l, nil
}

// debuggingReplica is the replica id for which a broker reports the offsets of its own log, even if it does not lead.
const debuggingReplica = -2

func replicaOffset(ctx context.Context, from kmsg.Requestor, p kadm.PartitionDetail, which int64) (int64, error) {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition = p.Partition
	partition.CurrentLeaderEpoch = p.LeaderEpoch
	partition.Timestamp = which
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = debuggingReplica
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	response, err := request.RequestWith(ctx, from)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errNoResponse
	}
	answer := response.Topics[0].Partitions[0]
	return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
}

// fetchBeyondEnd claims to have read an epoch beyond any end. The broker then answers as it does to a follower that
// must truncate: with its newest epoch up to that one, and the offset at which that ends.
func fetchBeyondEnd(
	ctx context.Context, from kmsg.Requestor, id kadm.TopicID, p kadm.PartitionDetail, epoch int32,
) (answer kmsg.FetchResponseTopicPartition, _ error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition = p.Partition
	partition.CurrentLeaderEpoch = p.LeaderEpoch
	partition.LastFetchedEpoch = epoch
	partition.FetchOffset = math.MaxInt64
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID = -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := request.RequestWith(ctx, from)
	if err != nil {
		return answer, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return answer, errors.Join(errNoResponse, kerr.ErrorForCode(response.ErrorCode))
	}
	answer = response.Topics[0].Partitions[0]
	return answer, kerr.ErrorForCode(answer.ErrorCode)
}
