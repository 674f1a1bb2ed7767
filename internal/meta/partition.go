package meta

import (
	"crypto/sha256"

	"github.com/dsvault/dsv"
)

// PartitionOf is the partition of a namespace among that many: SHA-256 of the
// name as a big-endian number, modulo partitions.
func PartitionOf(ns dsv.Namespace, partitions int) dsv.Partition {
	if partitions < 1 {
		return 0
	}
	var r uint64
	for _, b := range sha256.Sum256([]byte(ns.String())) {
		r = (r<<8 | uint64(b)) % uint64(partitions)
	}
	return dsv.Partition(r)
}
