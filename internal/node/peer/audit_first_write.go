package peer

import (
	"math"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// firstWrite caches when the cluster's first version was committed, since finding that out scans all versions.
type firstWrite struct {
	mu     sync.Mutex
	micros int64
	found  bool
}

func (c auditCluster) FirstWrite() (micros int64, known bool) {
	first := &c.peers.firstWrite
	first.mu.Lock()
	defer first.mu.Unlock()
	if first.found {
		return first.micros, true
	}
	local := c.peers.local.Load()
	for p := range dsv.Partition(local.Partitions.Count()) {
		if !hasJoined(local, p) { // A new store may still lack the oldest versions.
			return 0, false
		}
	}
	micros = math.MaxInt64
	for p := range dsv.Partition(local.Partitions.Count()) {
		at, err := firstWriteIn(local, p)
		if err != nil {
			return 0, false
		}
		micros = min(micros, at)
	}
	first.micros = micros
	first.found = micros != math.MaxInt64
	return micros, true
}

// hasJoined reports whether this node has applied a partition up to the JOIN of its present store.
func hasJoined(local *Local, p dsv.Partition) bool {
	return slices.Contains(local.Identity.OwnStores(p), local.Partitions.StoreOf(p, local.Member.Node).ID)
}

// firstWriteIn returns when the first version of a partition was committed. It also counts destroyed and purged
// versions, whose rows are kept.
func firstWriteIn(local *Local, p dsv.Partition) (int64, error) {
	first := int64(math.MaxInt64)
	var after []byte
	for {
		var next []byte
		page, err := replica.Read(local.Database, func(tx store.Txn) (page []meta.Version, err error) {
			page, next, err = meta.Versions(tx, p, after, store.PageRows)
			return page, err
		})
		for _, v := range page {
			first = min(first, committedAt(v))
		}
		if err != nil || next == nil {
			return first, err
		}
		after = next
	}
}

// committedAt returns when a version entered this cluster. The intervals of an imported version begin before that.
func committedAt(v meta.Version) int64 {
	switch {
	case v.Imported != nil:
		return v.Imported.GetAtUs()
	case len(v.Intervals) > 0:
		return v.Intervals[0].From
	}
	return v.ShareSetE
}
