package replica

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/wire"
)

// maxChanges is how many changes are remembered.
const maxChanges = 64

// changes remembers the newest changes that were applied here, in a ring.
type changes struct {
	mu   sync.Mutex
	ring [maxChanges]*wire.Change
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
		c.ring[c.next%maxChanges] = &wire.Change{Namespace: o.Path.NS.String(), Key: o.Path.Key.String(), Version: r.Version,
			Live: r.ValidTo == 0, ValidFromUs: r.ValidFrom, ValidToUs: r.ValidTo, Offset: e.Position.Offset}
		c.next++
	}
}

// RecentChanges returns the newest changes that were applied here, one per key. The caller must not change them.
func (r *Replica) RecentChanges() (out []*wire.Change) {
	c := &r.changes
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := map[[2]string]bool{}
	for i := c.next - 1; i >= 0 && i >= c.next-maxChanges; i-- {
		x := c.ring[i%maxChanges]
		if path := [2]string{x.Namespace, x.Key}; !seen[path] {
			seen[path] = true
			out = append(out, x)
		}
	}
	return out
}

// Touched returns an offset after which this node has applied no change of a namespace. It reads no row.
func (r *Replica) Touched(ns dsv.Namespace) int64 {
	return max(r.touched(ns).Load(), r.part(r.PartitionOf(ns)).first)
}

// touchSeed is random, so that nobody can choose a namespace whose watch shows the writes to a foreign one.
var touchSeed = maphash.MakeSeed()

// touched is shared by some namespaces of one partition.
func (r *Replica) touched(ns dsv.Namespace) *atomic.Int64 {
	return &r.part(r.PartitionOf(ns)).touched[byte(maphash.String(touchSeed, ns.String()))]
}
