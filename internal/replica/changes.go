package replica

import (
	"hash/crc32"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Change is the newest decided change of one key, for other nodes. Times are
// microseconds; ValidTo is 0 while the version is live.
type Change struct {
	Path               dsv.Path
	Version            uint64
	Live               bool
	ValidFrom, ValidTo int64
	Offset             int64
}

// maxChanges is how many changes are remembered.
const maxChanges = 64

// changes remembers the newest changes that were applied here, in a ring.
type changes struct {
	mu   sync.Mutex
	ring [maxChanges]Change
	next int
}

func (c *changes) add(e Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, o := range e.Decided.Ops {
		r := e.Decided.Status.Results[i]
		if o.Kind == metapb.OpKind_DESTROY && r.ValidTo == 0 {
			continue // which version is live stays the same
		}
		c.ring[c.next%maxChanges] = Change{Path: o.Path, Version: r.Version, Live: r.ValidTo == 0, ValidFrom: r.ValidFrom, ValidTo: r.ValidTo, Offset: e.Position.Offset}
		c.next++
	}
}

// RecentChanges returns the newest changes that were applied here, one per key.
func (r *Replica) RecentChanges() []Change {
	c := &r.changes
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := map[dsv.Path]bool{}
	var out []Change
	for i := c.next - 1; i >= 0 && i >= c.next-maxChanges; i-- {
		if x := c.ring[i%maxChanges]; !seen[x.Path] {
			seen[x.Path] = true
			out = append(out, x)
		}
	}
	return out
}

// Touched returns an offset after which this node has applied no change of a namespace. It reads no row.
func (r *Replica) Touched(ns dsv.Namespace) int64 {
	return max(r.touched(ns).Load(), r.part(r.PartitionOf(ns)).first)
}

// touched is shared by some namespaces of one partition.
func (r *Replica) touched(ns dsv.Namespace) *atomic.Int64 {
	return &r.part(r.PartitionOf(ns)).touched[byte(crc32.ChecksumIEEE([]byte(ns.String())))]
}
