package core

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// ExchangeInfo makes each node request the Info of all others once a second, as a real node does, for some seconds.
func (c *Cluster) ExchangeInfo(seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		for _, n := range c.Nodes {
			if n.Rep == nil {
				continue
			}
			infos := map[dsv.NodeID]*wire.Info{}
			for _, o := range c.Nodes {
				if o != n && o.Rep != nil {
					if i, err := n.Peers.Info(context.Background(), o.ID); err == nil {
						infos[o.ID] = i
					}
				}
			}
			n.Rep.Sync.Observe(infos)
		}
	}
}

// ObserveInfo makes the node observe these reports as if they came from the first other nodes, one from each.
func (n *Node) ObserveInfo(infos ...*wire.Info) {
	from := map[dsv.NodeID]*wire.Info{}
	for _, o := range n.c.Nodes {
		if o != n && len(from) < len(infos) {
			from[o.ID] = infos[len(from)]
		}
	}
	n.Rep.Sync.Observe(from)
}

// startInfoExchange does what ExchangeInfo does for one process, until end is called. It begins once a transaction
// stays staged, because that expires only on the reports of others. It leaves out each report that could stop a
// partition, including that of a node which is ahead: tests decide themselves when nodes learn of that. It sends no
// requests, since tests count them.
func (n *Node) startInfoExchange() (end func()) {
	rep, peers, stop := n.Rep, n.Peers, make(chan struct{})
	n.running.Store(rep)
	stops := func(at *wire.PartitionStatus) bool {
		return at.GetLost() || rep.Sync.Differs(at) || at.GetOffset() > rep.Partitions.Applied(dsv.Partition(at.GetPartition()))
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for staged := 0; ; {
			select {
			case <-stop:
				return
			case <-time.After(time.Second):
			}
			if staged++; staged <= 5 && rep.Inspector.Stats().Staged == 0 {
				staged = 0
			}
			infos := map[dsv.NodeID]*wire.Info{}
			for _, o := range n.c.Nodes {
				if other := o.running.Load(); staged >= 5 && o != n && other != nil && peers.Reachable(o.ID) {
					if at := other.Sync.PartitionStatuses(); !slices.ContainsFunc(at, stops) {
						infos[o.ID] = &wire.Info{Partitions: at}
					}
				}
			}
			if staged >= 5 {
				rep.Sync.Observe(infos)
			}
		}
	})
	return func() { n.running.Store(nil); close(stop); wg.Wait() }
}

// CorruptLogRecord flips one bit of a record on the broker's disk, and corrects the checksum.
func (c *Cluster) CorruptLogRecord(topic string, at int64) {
	c.RollBackLog(func() {
		c.Must(filepath.WalkDir(filepath.Dir(c.T.TempDir()), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.Contains(path, "/old/") || !strings.Contains(path, topic) {
				return err
			}
			all, _ := os.ReadFile(path)
			for b, be := all, binary.BigEndian; len(b) > 61 && b[16] == 2; {
				n := 12 + int(be.Uint32(b[8:]))
				if int64(be.Uint64(b)) == at {
					b[n-3] ^= 1
					be.PutUint32(b[17:], crc32.Checksum(b[21:n], crc32.MakeTable(crc32.Castagnoli)))
				}
				b = b[n:]
			}
			return os.WriteFile(path, all, 0o600)
		}))
	})
}
