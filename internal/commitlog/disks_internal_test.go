package commitlog

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestDisksFollowTheBrokersAnswers(t *testing.T) {
	cfg := Config{Cluster: "prod", Partitions: 1, Key: dsv.SecretOf(make([]byte, 32)), ClusterID: "id", Incarnation: dsv.NewIncarnation()}
	kafka := crypt.Must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, cfg.Topics()...)))
	defer kafka.Close()
	var answer atomic.Pointer[kmsg.DescribeLogDirsResponse]
	kafka.ControlKey(kmsg.DescribeLogDirs.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		response := *answer.Load()
		response.Version = request.GetVersion()
		return &response, nil, true
	})
	cfg.Brokers = kafka.ListenAddrs()
	log := crypt.Must(New(cfg))
	defer log.Close()

	type dirs = []kmsg.DescribeLogDirsResponseDir
	fullest := []dsv.BrokerDisk{{Host: "127.0.0.1", Free: 5, Size: 100}}
	for _, step := range []struct {
		name    string
		answer  kmsg.DescribeLogDirsResponse
		want    []dsv.BrokerDisk
		refused bool
	}{
		{name: "no sizes", answer: kmsg.DescribeLogDirsResponse{Dirs: dirs{{TotalBytes: -1, UsableBytes: -1}}}},
		{name: "two disks", want: fullest, answer: kmsg.DescribeLogDirsResponse{
			Dirs: dirs{{TotalBytes: 100, UsableBytes: 90}, {TotalBytes: 100, UsableBytes: 5}},
		}},
		{name: "a failed disk", want: fullest, answer: kmsg.DescribeLogDirsResponse{Dirs: dirs{{ErrorCode: kerr.KafkaStorageError.Code}}}},
		{name: "no ACL", refused: true, answer: kmsg.DescribeLogDirsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}},
	} {
		answer.Store(&step.answer)
		if refused := log.checkDisks(); refused != step.refused || !slices.Equal(log.Disks(), step.want) {
			t.Errorf("%s: got %v, refused %v", step.name, log.Disks(), refused)
		}
	}
}
