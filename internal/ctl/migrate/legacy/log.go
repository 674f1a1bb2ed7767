package legacy

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// oldLog reads the log of a cluster of release 0.1.
type oldLog struct {
	Brokers            []string
	TLS                *tls.Config // nil for plaintext
	Cluster, ClusterID string
	Partitions         int
	Key                dsv.Secret
	Timeout            time.Duration // for each answer of the brokers
}

// Read calls visit with the body of each record that the log has now. Like the old nodes, it skips records that do not
// decrypt. It fails unless it has seen every partition from its first record on.
func (l oldLog) Read(ctx context.Context, visit func(body []byte)) error {
	topic := l.Cluster + ".log"
	cl, err := kgo.NewClient(kgo.SeedBrokers(l.Brokers...), kgo.DialTLSConfig(l.TLS), kgo.DisableClientMetrics(),
		kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.FetchMaxWait(250*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	ends, err := l.ends(ctx, cl, topic)
	if err != nil {
		return unavailable(err)
	}
	next := map[int32]int64{}
	opened := map[int32]bool{}
	for len(ends) > 0 {
		poll, cancel := context.WithTimeout(ctx, l.Timeout)
		fetches := cl.PollFetches(poll)
		cancel()
		if err := fetches.Err(); err != nil {
			return unavailable(err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset != next[r.Partition] {
				return dsv.Invalid("", fmt.Sprintf("partition %d of %s has lost records, so namespaces could be missed", r.Partition, topic))
			}
			next[r.Partition]++
			if body, ok := l.open(r); ok {
				opened[r.Partition] = true
				visit(body)
			}
			if next[r.Partition] >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
	}
	if len(opened) != l.Partitions || l.Partitions == 0 { // Each begins with a CONFIG record.
		return dsv.Invalid("", "the topic "+topic+" does not fit the log key, the id or the partitions of this directory")
	}
	return nil
}

// ends returns the end offset of each partition that is not empty.
func (l oldLog) ends(ctx context.Context, cl *kgo.Client, topic string) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	ends := map[int32]int64{}
	for partition, end := range listed[topic] {
		if end.Offset > 0 {
			ends[partition] = end.Offset
		}
	}
	return ends, cmp.Or(err, listed.Error())
}

func unavailable(err error) error {
	return dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, "its log cannot be read: "+err.Error())
}

// open decrypts a value, which is the format, the writer's incarnation, a nonce and the sealed body.
func (l oldLog) open(r *kgo.Record) (body []byte, ok bool) {
	const format, nonceAt, bodyAt = 1, 17, 29
	if len(r.Value) < bodyAt || r.Value[0] != format {
		return nil, false
	}
	incarnation := string(r.Value[1:nonceAt])
	partition := string(binary.BigEndian.AppendUint32(nil, uint32(r.Partition)))
	additional := []byte{format}
	for _, part := range []string{l.ClusterID, r.Topic, partition, incarnation} {
		additional = append(binary.BigEndian.AppendUint32(additional, uint32(len(part))), part...)
	}
	key := crypt.Derive(l.Key.Reveal(), "dsv commitlog record v1"+incarnation)
	defer clear(key)
	body, err := crypt.GCM(key).Open(nil, r.Value[nonceAt:bodyAt], r.Value[bodyAt:], additional)
	return body, err == nil
}
