package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/sim/reference"
)

// replayLog gives the topics, as Kafka has them now, to the reference machine. It must reach the digests of a node.
// It returns an error if the log has changed under it.
func (l *life) replayLog() error {
	rep := l.nodes[l.serving()].replica()
	key, err := identity.ReadKeyFile(l.lay.LogKey())
	l.must(err)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	log, err := commitlog.Open(ctx, commitlog.Config{Brokers: l.broker.Addrs(), Dial: l.net.DialFrom("reader"), Cluster: "sim", ClusterID: rep.Member.ClusterID,
		Generation: rep.Log.Generation(), Partitions: rep.Partitions.Count(), Key: key, Incarnation: dsv.NewIncarnation()})
	if err != nil {
		return err
	}
	defer log.Close()
	all, err := disk.ReadLog(ctx, log)
	if err != nil {
		return err
	}
	for _, p := range log.Partitions() {
		head, m := rep.Partitions.Head(p), reference.New(p, log.Scope)
		records := lists.FilterMap(all, func(r commitlog.Record) (commitlog.Record, bool) { return r, r.Partition == p })
		if len(records) == 0 || records[len(records)-1].Offset != head.Offset {
			return fmt.Errorf("%s is not at the end of partition %d", rep.Member.Node, p)
		}
		if l.must(m.Replay(records)); m.Digest() != head.Digest {
			l.t.Fatalf("the reference has another digest than %s after the records %d to %d of partition %d", rep.Member.Node, records[0].Offset, head.Offset, p)
		}
	}
	return nil
}
