package replica

import (
	"hash/fnv"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// cachedPartition is one result of meta.PartitionOf.
type cachedPartition struct {
	namespace  string
	partitions int
	partition  dsv.Partition
}

// partitionCache holds recent results, since each layer that a request passes asks again.
var partitionCache [1024]atomic.Pointer[cachedPartition]

// cachedPartitionOf is meta.PartitionOf.
func cachedPartitionOf(ns dsv.Namespace, partitions int) dsv.Partition {
	name := ns.String()
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(name))
	slot := &partitionCache[hash.Sum32()%uint32(len(partitionCache))]
	if known := slot.Load(); known != nil && known.namespace == name && known.partitions == partitions {
		return known.partition
	}
	p := meta.PartitionOf(ns, partitions)
	slot.Store(&cachedPartition{strings.Clone(name), partitions, p}) // The name may be part of a long text.
	return p
}
