package replica

import (
	"math"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// Origins knows how the cluster and its stores began. The audit log tells from that which records must exist.
type Origins struct {
	*env
	db         *Database
	partitions *Partitions
	identity   *StoreIdentity

	// The time of the first write is kept, since finding it scans all versions.
	mu         sync.Mutex
	firstWrite int64
	found      bool
}

// HasOriginalStore reports whether a member still has the store with which it has joined, and the cluster was not
// restored since. known is false while the log does not show it yet.
func (o *Origins) HasOriginalStore(node dsv.NodeID) (original, known bool) {
	for p := range dsv.Partition(o.partitions.Count()) {
		s := o.partitions.StoreOf(p, node)
		if s.Since != 0 {
			return false, true
		}
		if s.Number == 0 || node == o.node && !o.hasJoined(p) {
			return false, false
		}
	}
	restored, err := Read(o.db, func(tx store.Txn) (bool, error) { return control.WasRestored(tx, string(node)) })
	return !restored && err == nil, err == nil
}

// HistorySum is [control.History.Sum] for this node's history of access.
func (o *Origins) HistorySum(count uint64, until int64) ([]byte, error) {
	history, err := Read(o.db, control.ReadHistory)
	return history.Sum(count, until), err
}

// FirstWrite returns when the first version of any secret was committed, or math.MaxInt64 if there is none. known is
// false while this node may lack that version.
func (o *Origins) FirstWrite() (micros int64, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.found {
		return o.firstWrite, true
	}
	for p := range dsv.Partition(o.partitions.Count()) {
		if !o.hasJoined(p) { // A new store may still lack the oldest versions.
			return 0, false
		}
	}
	micros = math.MaxInt64
	for p := range dsv.Partition(o.partitions.Count()) {
		at, err := o.firstWriteIn(p)
		if err != nil {
			return 0, false
		}
		micros = min(micros, at)
	}
	o.firstWrite = micros
	o.found = micros != math.MaxInt64
	return micros, true
}

// hasJoined reports whether this node has applied a partition up to the JOIN of its present store.
func (o *Origins) hasJoined(p dsv.Partition) bool {
	return slices.Contains(o.identity.OwnStores(p), o.partitions.StoreOf(p, o.node).ID)
}

// firstWriteIn returns when the first version of a partition was committed. It also counts destroyed and purged
// versions, whose rows are kept.
func (o *Origins) firstWriteIn(p dsv.Partition) (int64, error) {
	first := int64(math.MaxInt64)
	var after []byte
	for {
		var next []byte
		page, err := Read(o.db, func(tx store.Txn) (page []meta.Version, err error) {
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
