package meta

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"github.com/dsvault/dsv"
)

// PartitionOf is the partition of a namespace among that many: SHA-256 of the
// name as a big-endian number, modulo partitions.
func PartitionOf(ns dsv.Namespace, partitions int) dsv.Partition {
	if partitions < 1 {
		return 0
	}
	sum := sha256.Sum256([]byte(ns.String()))
	var rest uint64
	for i := 0; i < len(sum); i += 8 {
		_, rest = bits.Div64(rest, binary.BigEndian.Uint64(sum[i:]), uint64(partitions))
	}
	return dsv.Partition(rest)
}
