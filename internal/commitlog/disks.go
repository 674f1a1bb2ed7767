package commitlog

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	// firstDiskCheck is how long after Connect the disks are first checked, so that short commands never ask.
	firstDiskCheck = 5 * time.Second
	diskInterval   = 30 * time.Second
	// refusedDiskInterval replaces diskInterval after a refusal, because Kafka logs each one.
	refusedDiskInterval = 5 * time.Minute
)

var errNoDiskSize = errors.New("commitlog: the broker does not report the size of its disk")

// Disks returns the disks of the brokers that have the log, ordered by id. A broker that does not respond keeps its
// last figures, since a full disk may be what has stopped it. A broker that reports none is left out: it is older than
// Kafka 3.3, or this process lacks the right Describe on the cluster. The caller must not change the result.
func (l *Log) Disks() []dsv.BrokerDisk {
	disks, _ := l.disks.Load().([]dsv.BrokerDisk)
	return disks
}

// watchDisks keeps Disks up to date, until Close.
func (l *Log) watchDisks() {
	for wait := firstDiskCheck; sleep.For(l.lifetime, wait); {
		wait = diskInterval
		if refused := l.checkDisks(); refused {
			wait = refusedDiskInterval
		}
	}
}

// checkDisks updates Disks, and reports whether a broker has refused the request.
func (l *Log) checkDisks() (refused bool) {
	hosts, err := l.replicaHosts()
	if err != nil {
		return false
	}
	ids := slices.Sorted(maps.Keys(hosts))
	answers, errs := make([]dsv.BrokerDisk, len(ids)), make([]error, len(ids))
	lists.Parallel(ids, func(i int, id int32) { answers[i], errs[i] = l.askDisk(id, hosts[id]) })

	before := l.Disks()
	var disks []dsv.BrokerDisk
	for i, id := range ids {
		last := slices.IndexFunc(before, func(d dsv.BrokerDisk) bool { return d.Broker == id })
		switch {
		case errs[i] == nil:
			disks = append(disks, answers[i])
		case errors.Is(errs[i], kerr.ClusterAuthorizationFailed):
			refused = true
		case last >= 0:
			disks = append(disks, before[last])
		}
	}
	l.disks.Store(disks)
	return refused
}

// replicaHosts returns the host of each broker that has a part of the log, by id. It is "" for a broker that is off.
func (l *Log) replicaHosts() (map[int32]string, error) {
	ctx, cancel := context.WithTimeout(l.lifetime, requestTimeout)
	defer cancel()
	metadata, err := l.adm.Metadata(ctx, l.cfg.Topics()...)
	if err != nil {
		return nil, err
	}
	hosts := map[int32]string{}
	for _, topic := range metadata.Topics {
		for _, partition := range topic.Partitions {
			for _, id := range partition.Replicas {
				hosts[id] = ""
			}
		}
	}
	for _, broker := range metadata.Brokers {
		if _, hasReplica := hosts[broker.NodeID]; hasReplica {
			hosts[broker.NodeID] = broker.Host
		}
	}
	return hosts, nil
}

// askDisk returns the disk of a broker. Of several, it returns the one with the least free space.
func (l *Log) askDisk(id int32, host string) (dsv.BrokerDisk, error) {
	if host == "" {
		return dsv.BrokerDisk{}, errNoResponse
	}
	ctx, cancel := context.WithTimeout(l.lifetime, listTimeout)
	defer cancel()
	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.Topics = []kmsg.DescribeLogDirsRequestTopic{} // With nil, the broker would list all its partitions.
	response, err := request.RequestWith(ctx, l.cl.Broker(int(id)))
	if err != nil {
		return dsv.BrokerDisk{}, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return dsv.BrokerDisk{}, err
	}
	disks := lists.FilterMap(response.Dirs, func(dir kmsg.DescribeLogDirsResponseDir) (dsv.BrokerDisk, bool) {
		known := dir.ErrorCode == 0 && dir.TotalBytes > 0 && dir.UsableBytes >= 0
		return dsv.BrokerDisk{Broker: id, Host: host, Free: dir.UsableBytes, Size: dir.TotalBytes}, known
	})
	if len(disks) == 0 {
		return dsv.BrokerDisk{}, errNoDiskSize
	}
	return slices.MinFunc(disks, func(a, b dsv.BrokerDisk) int { return cmp.Compare(a.Free, b.Free) }), nil
}
