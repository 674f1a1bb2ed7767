package replica

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// PartitionOf returns the partition of a namespace.
func (r *Replica) PartitionOf(ns dsv.Namespace) dsv.Partition {
	return meta.PartitionOf(ns, r.cfg.Partitions)
}

// placement returns the partition of a namespace, and the CONFIG that is applied there, nil before one.
func (r *Replica) placement(ns dsv.Namespace) (dsv.Partition, *meta.Config) {
	p := r.PartitionOf(ns)
	return p, r.parts[p].conf.Load()
}

// Epoch returns the epoch of the CONFIG that is applied here for a namespace, 0 before one.
func (r *Replica) Epoch(ns dsv.Namespace) uint64 {
	if _, conf := r.placement(ns); conf != nil {
		return conf.Epoch
	}
	return 0
}

// Holders returns the n members that hold shards of a namespace, in rank order. Before
// the partition's CONFIG is applied it returns a not_ready error. The caller must not
// change the slice.
func (r *Replica) Holders(ns dsv.Namespace) ([]dsv.NodeID, error) {
	p, conf := r.placement(ns)
	if conf == nil {
		return nil, errUnconfigured
	}
	return conf.Owners[p], nil
}

// Heirs returns by rank who is to take over from the Holders of a namespace, "" where nobody is. They
// get the shards of new versions, too.
func (r *Replica) Heirs(ns dsv.Namespace) []dsv.NodeID {
	if p, conf := r.placement(ns); conf != nil {
		return conf.Heirs(p)
	}
	return nil
}

// Rank returns which shards of a namespace this node has, as a holder or as the heir of one.
func (r *Replica) Rank(ns dsv.Namespace) (int, error) {
	p, conf := r.placement(ns)
	if conf == nil {
		return -1, errUnconfigured
	}
	if rank := conf.Rank(p, r.cfg.Node); rank >= 0 {
		return rank, nil
	}
	return -1, ErrNotHolder
}

var errUnconfigured = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
	Detail: "this node is still starting: it has not read the cluster's configuration from the log"}
