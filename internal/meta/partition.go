package meta

import (
	"crypto/sha256"
	"hash/fnv"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv"
)

// placement is one result of PartitionOf.
type placement struct {
	namespace  string
	partitions int
	partition  dsv.Partition
}

// placements caches recent results, since each layer that a request passes asks again.
var placements [1024]atomic.Pointer[placement]

// PartitionOf is the partition of a namespace among that many: SHA-256 of the
// name as a big-endian number, modulo partitions.
func PartitionOf(ns dsv.Namespace, partitions int) dsv.Partition {
	if partitions < 1 {
		return 0
	}
	name := ns.String()
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(name))
	slot := &placements[hash.Sum32()%uint32(len(placements))]
	if known := slot.Load(); known != nil && known.namespace == name && known.partitions == partitions {
		return known.partition
	}
	var r uint64
	for _, b := range sha256.Sum256([]byte(name)) {
		r = (r<<8 | uint64(b)) % uint64(partitions)
	}
	slot.Store(&placement{strings.Clone(name), partitions, dsv.Partition(r)}) // The name may be part of a long text.
	return dsv.Partition(r)
}
