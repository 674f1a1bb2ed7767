package replica

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/wire"
)

// MaxChanges is the number of secrets whose newest change is remembered.
const MaxChanges = 64

// noteChanges remembers the newest change of the secrets that were changed last here.
func (r *Replica) noteChanges(e Event) {
	for i, o := range e.Decided.Ops {
		res := e.Decided.Status.Results[i]
		if o.Kind == metapb.OpKind_DESTROY && res.ValidTo == 0 {
			continue // which version is live stays the same
		}
		r.changes.Add(o.Path, &wire.Change{Namespace: o.Path.NS.String(), Key: o.Path.Key.String(), Version: res.Version,
			Live: res.ValidTo == 0, ValidFromUs: res.ValidFrom, ValidToUs: res.ValidTo, Offset: e.Position.Offset})
	}
}

// RecentChanges returns the newest changes that were applied here, one per key. The caller must not change them.
func (r *Replica) RecentChanges() []*wire.Change { return r.changes.Values() }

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
