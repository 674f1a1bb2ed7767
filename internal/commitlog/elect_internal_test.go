package commitlog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// modelLog is a broker's log, as the leader epoch of each record.
type modelLog struct {
	records   []int32
	committed int // The broker's high watermark, which its disk may have from any earlier time.
}

func (m modelLog) describe(broker int32, begin int) replicaLog {
	l := replicaLog{broker: broker, begin: int64(begin), end: int64(len(m.records)), committed: int64(m.committed), epochEnds: map[int32]int64{}}
	for offset := begin; offset < len(m.records); offset++ {
		l.epochEnds[m.records[offset]] = int64(offset + 1)
	}
	return l
}

// modelPartition replicates as Kafka does with three replicas, of which two must be in sync.
type modelPartition struct {
	logs      [3]modelLog
	inSync    [3]bool
	leader    int
	epoch     int32
	committed []int32
}

// step lets one broker do something at random.
func (m *modelPartition) step(random *rand.Rand) {
	broker := random.IntN(3)
	own, leader := &m.logs[broker], &m.logs[m.leader]
	switch action := random.IntN(6); {
	case broker == m.leader:
		leader.records = append(leader.records, m.epoch)
	case action == 0:
		m.inSync[broker] = false
	case action == 1 && m.inSync[broker]: // The leader fails.
		m.inSync[m.leader] = false
		m.leader = broker
		m.epoch++
	default:
		shared := commonPrefix(own.records, leader.records)
		own.records = slices.Clone(leader.records[:shared+random.IntN(len(leader.records)-shared+1)])
		m.inSync[broker] = m.inSync[broker] || len(own.records) == len(leader.records)
	}
	m.commit()
	if random.IntN(4) == 0 {
		own.committed = commonPrefix(own.records, m.committed)
	}
}

func (m *modelPartition) commit() {
	leader := m.logs[m.leader].records
	copies, end := 0, len(leader)
	for broker, l := range m.logs {
		if m.inSync[broker] {
			copies++
			end = min(end, commonPrefix(l.records, leader))
		}
	}
	if copies >= minISR && end > len(m.committed) {
		m.committed = slices.Clone(leader[:end])
	}
}

func commonPrefix(a, b []int32) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// The power fails after each step of random histories, and each broker stays off in turn.
func TestAProvenLeaderHasEveryCommittedRecord(t *testing.T) {
	var forks, refused, wrongByEpoch int
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := modelPartition{inSync: [3]bool{true, true, true}}
		for range 40 {
			m.step(random)
			for off := range 3 {
				a, b := m.logs[(off+1)%3], m.logs[(off+2)%3]
				logs := []replicaLog{a.describe(0, random.IntN(a.committed+1)), b.describe(1, random.IntN(b.committed+1))}
				leader, proven := chooseLeader(logs)
				trimmedAway := slices.ContainsFunc(logs, func(l replicaLog) bool { return l.begin > 0 && l.begin == l.end })
				records := []modelLog{a, b}[leader.broker].records
				complete := commonPrefix(records, m.committed) == len(m.committed)
				forked := commonPrefix(a.records, b.records) < min(len(a.records), len(b.records))
				switch {
				case proven && !complete:
					t.Fatalf("seed %d: of %+v and %+v, %v was chosen, but %v is committed", seed, a, b, records, m.committed)
				case !proven && !forked && !trimmedAway: // The nodes never trim a log to nothing.
					t.Fatalf("seed %d: %+v and %+v were refused, though one continues the other", seed, a, b)
				case proven && forked:
					forks++
				case !proven && complete:
					refused++
				case !proven:
					wrongByEpoch++
				}
			}
		}
	}
	// The last number shows why the later epoch counts as no proof.
	if forks == 0 || refused == 0 || wrongByEpoch == 0 {
		t.Errorf("the histories lack a case: %d proven forks, %d right guesses, %d wrong guesses", forks, refused, wrongByEpoch)
	}
}

func TestAnElectionWithoutAlterIsNotRepeated(t *testing.T) {
	kafka := crypt.Must(kfake.NewCluster(kfake.NumBrokers(1)))
	defer kafka.Close()
	kafka.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		switch response := request.ResponseKind().(type) {
		case *kmsg.ElectLeadersResponse:
			response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return response, nil, true
		case *kmsg.AlterPartitionAssignmentsResponse:
			response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return response, nil, true
		}
		return nil, nil, false
	})
	admin := crypt.Must(NewAdmin(Config{Brokers: kafka.ListenAddrs(), Cluster: "prod"}))
	defer admin.Close()
	e, p := elector{Admin: admin}, kadm.PartitionDetail{Topic: "prod.log", Replicas: []int32{0, 1, 2}}
	for _, err := range []error{e.prefer(t.Context(), p, 1), e.electFirst(t.Context(), p)} {
		if !errors.Is(err, ErrMayNotElect) || !isRefusal(err) {
			t.Errorf("got %v, want a refusal that names the right", err)
		}
	}
}
