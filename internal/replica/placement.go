package replica

import (
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// maxPlacements is how many namespaces are cached; one more empties the cache.
const maxPlacements = 4096

// placements caches where namespaces lie. Every read needs it several times on every node.
type placements struct {
	mu sync.RWMutex
	of map[dsv.Namespace]placement
}

type placement struct {
	partition dsv.Partition
	conf      *meta.Config // that holders follow from, nil before CONFIG is applied
	holders   []dsv.NodeID
	heirs     []dsv.NodeID // who is to take over from them
	rank      int          // of this node, which may be either; -1 if it is none
}

func (r *Replica) placement(ns dsv.Namespace) placement {
	s := &r.placements
	s.mu.RLock()
	pl, ok := s.of[ns]
	s.mu.RUnlock()
	if !ok {
		pl.partition = meta.PartitionOf(ns, r.cfg.Partitions)
	}
	conf := r.parts[pl.partition].conf.Load()
	if ok && pl.conf == conf {
		return pl
	}
	if pl.conf = conf; conf != nil {
		pl.holders, pl.heirs, pl.rank = conf.Owners[pl.partition], conf.Heirs(pl.partition), conf.Rank(pl.partition, r.cfg.Node)
	}
	s.mu.Lock()
	if s.of == nil || len(s.of) >= maxPlacements {
		s.of = map[dsv.Namespace]placement{}
	}
	s.of[ns] = pl
	s.mu.Unlock()
	return pl
}

// PartitionOf returns the partition of a namespace.
func (r *Replica) PartitionOf(ns dsv.Namespace) dsv.Partition { return r.placement(ns).partition }

// Epoch returns the epoch of the CONFIG that is applied here for a namespace, 0 before one.
func (r *Replica) Epoch(ns dsv.Namespace) uint64 {
	if conf := r.placement(ns).conf; conf != nil {
		return conf.Epoch
	}
	return 0
}

// Holders returns the n members that hold shards of a namespace, in rank order. Before
// the partition's CONFIG is applied it returns a not_ready error. The caller must not
// change the slice.
func (r *Replica) Holders(ns dsv.Namespace) ([]dsv.NodeID, error) {
	pl := r.placement(ns)
	if pl.conf == nil {
		return nil, errUnconfigured
	}
	return pl.holders, nil
}

// Heirs returns by rank who is to take over from the Holders of a namespace, "" where nobody is. They
// get the shards of new versions, too.
func (r *Replica) Heirs(ns dsv.Namespace) []dsv.NodeID { return r.placement(ns).heirs }

// Rank returns which shards of a namespace this node has, as a holder or as the heir of one.
func (r *Replica) Rank(ns dsv.Namespace) (int, error) {
	pl := r.placement(ns)
	if pl.conf == nil {
		return -1, errUnconfigured
	}
	if pl.rank < 0 {
		return -1, ErrNotHolder
	}
	return pl.rank, nil
}

var errUnconfigured = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
	Detail: "this node is still starting: it has not read the cluster's configuration from the log"}
